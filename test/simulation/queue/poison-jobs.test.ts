import type { Client, Stat } from "@quorate/core";
import { Queue, type QueueItem } from "@quorate/sync";
import { type Commit, type SimulatedEnsemble, simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { TrafficMeter } from "../../support/network/traffic-meter.ts";
import { sleep } from "../../support/sleep.ts";
import { connected, quick } from "../support/connected.ts";

interface Scenario {
  readonly maxAttempts?: number;
  readonly concurrency?: number;
  /** How long a poison job runs before it kills the worker. With 0, it does so in its first tick. */
  readonly poisonMs?: number;
  /** Puts the jobs. It returns when it has put the last one. */
  produce(queue: Queue<string>): Promise<unknown>;
}

/** Runs a worker, and restarts it after each crash, until the queue is empty. A healthy job takes 20 s. */
async function work({ maxAttempts, concurrency = 10, poisonMs = 500, produce }: Scenario) {
  const runs: string[] = [];
  let dead: unknown[] | undefined;
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble(quick);
    const open = async () =>
      new Queue<string>(await connected(zookeeper, { sessionTimeoutMs: 4_000 }), "/jobs", { maxAttempts });
    let isDown = false;
    const job = async ({ value }: QueueItem<string>): Promise<void> => {
      runs.push(value);
      if (value !== "poison") return await sleep(value === "short" ? 100 : 20_000);
      if (poisonMs > 0) await sleep(poisonMs);
      isDown = true;
      worker.kill();
      await new Promise(() => {});
    };
    world.process("producer", async () => {
      const queue = await open();
      await produce(queue);
      while ((await queue.size()) > 0) await sleep(1_000);
      dead = (await queue.failed.list()).map(({ value }) => value);
    });
    const worker = world.process("worker", async () => {
      await sleep(1_000);
      await (await open()).run(job, { concurrency });
    });
    for (let second = 0; second < 1_000; second++) {
      if (dead !== undefined) return;
      await world.run("1s");
      if (isDown) worker.restart();
      isDown = false;
    }
  });
  return { dead, crashes: runs.filter((value) => value === "poison").length };
}

test.for([
  { maxAttempts: 5, poisonMs: 500, isReleased: false },
  { maxAttempts: 5, poisonMs: 0, isReleased: false },
  { maxAttempts: 1, poisonMs: 0, isReleased: false },
  { maxAttempts: 3, poisonMs: 0, isReleased: true },
])("repeated poison jobs dead-letter no healthy job (%j)", async ({ isReleased, ...options }) => {
  const { dead } = await work({
    ...options,
    async produce(queue) {
      await queue.putMany(["healthy", "healthy", "healthy"]);
      for (let attempt = 1; isReleased && attempt < options.maxAttempts; attempt++) {
        for (const item of await Promise.all([queue.take(), queue.take(), queue.take()])) await item.release();
      }
      for (let put = 0; put < 6; put++) {
        await sleep(15_000);
        await queue.put("poison");
      }
    },
  });
  expect(dead).toEqual(Array(6).fill("poison"));
});

test.for([1, 10])(
  "a poison job that is the only running job gets no extra attempt, with concurrency %i",
  async (concurrency) => {
    const others = concurrency === 1 ? ["healthy", "healthy"] : [];
    const result = await work({ concurrency, produce: (queue) => queue.putMany(["poison", ...others]) });
    expect(result).toEqual({ dead: ["poison"], crashes: 5 });
  },
);

test("a poison job that never runs alone is dead-lettered after 10 extra attempts, and new jobs start meanwhile", async () => {
  const { dead, crashes } = await work({
    poisonMs: 3_000,

    async produce(queue) {
      await queue.put("poison");
      while ((await queue.failed.list()).length === 0) {
        await queue.put("short");
        await sleep(1_000);
      }
    },
  });
  expect({ dead, crashes }).toEqual({ dead: ["poison"], crashes: 15 });
});

test.for([0, 1, 2])(
  "a last attempt survives a poison job that is claimed with it and kills the worker after %i ms",
  async (poisonMs) => {
    const { dead } = await work({
      maxAttempts: 2,
      poisonMs,
      async produce(queue) {
        await queue.put("healthy");
        await (await queue.take()).release();
        await queue.put("poison", { priority: poisonMs % 2 });
      },
    });
    expect(dead).toEqual(["poison"]);
  },
);

interface Worker {
  readonly queue: Queue<string>;
  readonly client: Client;
  readonly meter: TrafficMeter;
  readonly zookeeper: SimulatedEnsemble;
  readonly world: World;
}

function itemStats(znodes: Commit["znodes"]): Stat[] {
  return [...znodes].filter(([path]) => path.startsWith("/jobs/items/")).map(([, znode]) => znode.stat());
}

/**
 * Runs `disturb` when a job has lost two of its three attempts in crashes, and then a worker that acks the job.
 *
 * @returns the `item.attempts` of that worker's deliveries
 */
async function attemptsAfter(disturb: (worker: Worker) => Promise<void>): Promise<number[]> {
  const attempts: number[] = [];
  await simulate({ seed: 1 }, async (world) => {
    const zookeeper = world.ensemble(quick);
    const queueOf = (client: Client) => new Queue<string>(client, "/jobs", { maxAttempts: 3 });
    const queue = queueOf(await connected(zookeeper));
    await queue.put("job");
    for (let attempt = 1; attempt < 3; attempt++) {
      const crashing = await connected(zookeeper);
      await queueOf(crashing).take();
      await crashing.close();
    }
    const meter = new TrafficMeter();
    const client = await meter.connect(zookeeper.connectString);
    await disturb({ queue: queueOf(client), client, meter, zookeeper, world });
    await client.close();
    void queue.run((item) => item.value === "job" && attempts.push(item.attempts)).catch(() => {});
    await world.run("1m");
  });
  return attempts;
}

test.for(["drain", "close"] as const)(
  "a last attempt is refunded once if a busy worker calls %s() between the claim and the delivery",
  async (method) => {
    const attempts = await attemptsAfter(async ({ queue, client, zookeeper, world }) => {
      await queue.put("other", { priority: 1 });
      zookeeper.onCommit(({ znodes }) => {
        if (itemStats(znodes).some(({ version }) => version === 3)) void client[method]();
      });
      void queue.run(() => sleep(1_000), { concurrency: 2 }).catch(() => {});
      await world.run("10s");
    });
    expect(attempts).toEqual([3]);
  },
);

test.for(["before", "after"] as const)(
  "release({ countAttempt: false }) does not refund a last attempt again if another job has started %s it",
  async (order) => {
    const attempts = await attemptsAfter(async ({ queue, client, world }) => {
      if (order === "before") await queue.put("other", { priority: 1 });
      const job = async (item: QueueItem<string>): Promise<void> => {
        if (item.value === "other") return await sleep(5_000);
        if (order === "after") await queue.put("other");
        await sleep(2_000);
        void client.drain();
        await item.release({ countAttempt: false });
      };
      void queue.run(job, { concurrency: 2 }).catch(() => {});
      await world.run("10s");
    });
    expect(attempts).toEqual([3]);
  },
);

test("a running last attempt is refunded once if the response to the refund is lost", async () => {
  const attempts = await attemptsAfter(async ({ queue, meter, zookeeper, world }) => {
    void queue.run(() => sleep(20_000), { concurrency: 2 }).catch(() => {});
    await world.run("1s");
    const stop = zookeeper.onCommit(({ znodes }) => {
      if (!itemStats(znodes).some(({ cversion }) => cversion > 0)) return;
      stop();
      meter.dropConnections();
    });
    await queue.put("other");
    await world.run("5s");
  });
  expect(attempts).toEqual([3]);
});
