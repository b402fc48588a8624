import assert from "node:assert/strict";
import { ignoreNoNode } from "@quorate/core/recipe";
import { Queue } from "@quorate/sync";
import type { SimulatedEnsemble, World } from "@quorate/testing/simulation";
import { connected, quick } from "../support/connected.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { unlessUnknown, untilConfirmed } from "../support/outcomes.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const options = { maxAttempts: Number.POSITIVE_INFINITY };

type Client = Awaited<ReturnType<typeof connected>>;

/** Runs a process to its end while there are no faults. */
async function runOnce(
  world: World,
  zookeeper: SimulatedEnsemble,
  name: string,
  run: (client: Client) => Promise<void>,
): Promise<void> {
  let isDone = false;
  const process = world.process(name, async () => {
    if (isDone) return;
    await using client = await connected(zookeeper);
    await run(client);
    isDone = true;
  });
  await eventually(world, () => assert.ok(isDone, `${name} has not finished`));
  process.kill();
}

/** Ignores a read or a write that a fault interrupted. */
async function unlessInterrupted(action: () => Promise<unknown>): Promise<void> {
  await action().catch((error: unknown) => {
    if (!["CONNECTION_LOSS", "SESSION_EXPIRED", "TIMEOUT"].includes((error as { code: string }).code)) throw error;
  });
}

scenario("Queue has at most one item for each key, and a key swallows no later put", 4, async (world) => {
  const zookeeper = world.ensemble(quick);
  const keys = ["a", "b"];
  await runOnce(world, zookeeper, "setup", async (client) => {
    for (const name of [...keys, "clock"]) await client.create(`/${name}`);
  });
  /** For each key, a zxid from before its latest confirmed put. Whatever removes an item also writes `/<key>`. */
  const putAfter = new Map<string, bigint>();
  const finished = new Set<string>();
  for (const name of ["p", "q"]) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const queue = new Queue<string>(client, "/queue", options);
      while (world.now < storm.until) {
        await unlessInterrupted(async () => {
          const { mzxid } = await client.set("/clock", "");
          await Promise.all(
            keys.map(async (key) => {
              await untilConfirmed(() => queue.put(key, { key }));
              if (mzxid > (putAfter.get(key) ?? 0n)) putAfter.set(key, mzxid);
            }),
          );
        });
        await pause(600);
      }
      finished.add(name);
    });
  }
  world.process("operator", async () => {
    await using client = await connected(zookeeper);
    while (world.now < storm.until) {
      await unlessInterrupted(async () => {
        const items = await new Queue<string>(client, "/queue").list();
        const values = items.map(({ value }) => value);
        assert.equal(new Set(values).size, values.length, "two items have one key");
        const [item] = items;
        if (item === undefined || Math.random() < 0.8) return;
        await ignoreNoNode(client.transaction().delete(`/queue/items/${item.id}`).set(`/${item.value}`, "").commit());
      });
      await pause(400);
    }
    finished.add("operator");
  });
  for (const name of ["c", "d"]) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      for await (const item of new Queue<string>(client, "/queue", options).consume()) {
        await pause(300);
        if (Math.random() < 0.3) await unlessUnknown(() => item.release({ delayMs: 200 }));
        else await unlessUnknown(() => item.ack({ with: (effects) => effects.set(`/${item.value}`, "") }));
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => assert.equal(finished.size, 3));
  await runOnce(world, zookeeper, "check", async (client) => {
    const queue = new Queue<string>(client, "/queue");
    await client.sync("/queue", { quorum: true });
    while ((await queue.size()) > 0) await pause(500);
    for (const key of keys) {
      assert.ok((await client.get(`/${key}`)).stat.mzxid > (putAfter.get(key) ?? 0n), `a put of ${key} was swallowed`);
      assert.deepEqual(await queue.put(key, { key }), { added: true });
    }
  });
  await leavesBehind(world, zookeeper, ["/a", "/b", "/clock"]);
});

scenario(
  "Queue keeps each dead letter with its reason, and retryAll() neither loses nor repeats one",
  4,
  async (world) => {
    const zookeeper = world.ensemble(quick);
    const [good, poison] = [
      ["j1", "j2", "j3", "j4"],
      ["x1", "x2"],
    ];
    await runOnce(world, zookeeper, "setup", async (client) => {
      const queue = new Queue<string>(client, "/queue");
      await Promise.all(
        [...good, ...poison].map((job, index) => queue.put(job, { key: index % 2 === 0 ? job : undefined })),
      );
    });
    const finished = new Set<string>();
    for (const name of ["o", "p"]) {
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        const { failed } = new Queue<string>(client, "/queue");
        while (world.now < storm.until) {
          await unlessInterrupted(() => failed.retryAll());
          await pause(1_000);
        }
        finished.add(name);
      });
    }
    for (const name of ["c", "d"]) {
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        for await (const item of new Queue<string>(client, "/queue", options).consume()) {
          await pause(300);
          await unlessUnknown(() => {
            if (Math.random() < 0.2)
              return item.release({ countAttempt: false, delayMs: Math.random() < 0.5 ? 0 : 100 });
            const fails = poison.includes(item.value) || (world.now < storm.until && Math.random() < 0.8);
            if (fails) return item.deadLetter({ reason: `${item.value} failed` });
            return item.ack({ with: (effects) => effects.create(`/${item.value}`) });
          });
        }
      });
    }
    await throughStorm(world);
    await eventually(world, () => assert.equal(finished.size, 2));
    await runOnce(world, zookeeper, "check", async (client) => {
      const queue = new Queue<string>(client, "/queue");
      const drain = async (): Promise<void> => {
        await client.sync("/queue", { quorum: true });
        while ((await queue.size()) > 0) await pause(500);
      };
      await drain();
      const failed = await queue.failed.list();
      for (const { value, reason } of failed) assert.equal(reason, `${value} failed`);
      assert.equal(await queue.failed.retryAll(), failed.length);
      await drain();
      assert.equal(await queue.failed.deleteAll(), poison.length);
    });
    await leavesBehind(
      world,
      zookeeper,
      good.map((job) => `/${job}`),
    );
  },
);

scenario(
  "Queue counts no attempt that was released with countAttempt: false, despite lost responses",
  3,
  async (world) => {
    const zookeeper = world.ensemble(quick);
    await runOnce(world, zookeeper, "setup", (client) => new Queue<string>(client, "/queue").put("job"));
    let releases = 0;
    world.process("consumer", async () => {
      await using client = await connected(zookeeper);
      let previous: { readonly session: unknown; readonly attempts: number } | undefined;
      for await (const item of new Queue<string>(client, "/queue", options).consume()) {
        // Only the end of a session may cost an attempt.
        const { session } = client;
        if (previous?.session === session) assert.equal(item.attempts, previous.attempts);
        await pause(200);
        const isHeld = !item.signal.aborted;
        await unlessUnknown(() => item.release({ countAttempt: false, delayMs: releases++ % 2 }));
        previous = isHeld ? { session, attempts: item.attempts } : undefined;
      }
    });
    await throughStorm(world);
    const before = releases;
    await eventually(world, () => assert.ok(releases > before + 2));
  },
);
