import { type Client, connect, type Lease, LeaseLostError } from "@quorate/core";
import { untilAborted } from "@quorate/core/internal";
import { Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { Schedule } from "@quorate/schedule";
import { Queue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";

/** Runs `body` with two clients, in virtual time. */
async function withClients(body: (one: Client, two: Client) => Promise<void>): Promise<void> {
  await simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble();
    await using one = await connect(connectString, { logger: false });
    await using two = await connect(connectString, { logger: false });
    await body(one, two);
  });
}

const jobs: Record<string, (client: Client, job: () => Promise<void>) => Promise<void>> = {
  "a queue's job": async (client, job) => {
    const queue = new Queue(client, "/jobs");
    await queue.put("job");
    await queue.run(job);
  },
  "a scheduled run": (client, job) => new Schedule(client, "/jobs", { every: "10m" }).run(job),
};

describe.for(Object.entries(jobs))("shutdown() lets %s that holds an old lock finish", ([, run]) => {
  test.for([
    { remainingMs: 24_900, timeoutMs: undefined },
    { remainingMs: 120_000, timeoutMs: Number.POSITIVE_INFINITY },
  ])("in $remainingMs ms with timeoutMs $timeoutMs", ({ remainingMs, timeoutMs }) =>
    withClients(async (one) => {
      const events: string[] = [];
      let stopping: Promise<void> | undefined;
      await run(one, async () => {
        await new Mutex(one, "/a").run(async ({ signal }) => {
          await sleep(40_000);
          stopping = one.shutdown({ timeoutMs });
          await sleep(remainingMs);
          signal.throwIfAborted();
        });
        events.push("finished");
      });
      await stopping;
      expect(events).toEqual(["finished"]);
    }),
  );
});

test("shutdown() stops a callback that has got its lock during the call, before the next holder starts", () =>
  withClients(async (one, two) => {
    const events: string[] = [];
    const previous = await new Mutex(two, "/a").acquire();
    const standby = new Mutex(one, "/a").run(async ({ signal }) => {
      await untilAborted(signal);
      // The last step is not asked to stop as well.
      events.push(
        await new Mutex(one, "/state").run((state) => sleep(1_000).then(() => `saved: ${!state.signal.aborted}`)),
      );
    });
    const outcome = standby.catch((error: unknown) => error);
    const request = new Mutex(one, "/b").run(() => sleep(3_000));
    await sleep(1_000);
    const next = new Mutex(two, "/a").run(() => events.push("next"));
    await Promise.all([one.shutdown(), previous.release(), request, next]);
    expect(events).toEqual(["saved: true", "next"]);
    expect(await outcome).toMatchObject({ code: "LEASE_LOST" });
  }));

type WorkerLock = { run(callback: (lease: Lease) => Promise<void>): Promise<void> };

test.for<[string, (client: Client, worker: number) => WorkerLock, boolean]>([
  ["one semaphore", (client) => new Semaphore(client, "/slots", { limit: 8 }), false],
  ["their own mutexes", (client, worker) => new Mutex(client, `/worker-${worker}`, { reentrant: true }), true],
  ["one read lock", (client) => new ReadWriteLock(client, "/data", { reentrant: true }).read, true],
])("shutdown() does not restart lifelong workers on %s that retry after LEASE_LOST", ([, create, isReentrant]) =>
  withClients(async (one) => {
    const events: string[] = [];
    const workers = [300, 1_100].map(async (stopMs, worker) => {
      const lock = create(one, worker);
      const work = async ({ signal }: Lease): Promise<void> => {
        events.push("starts");
        await untilAborted(signal);
        await sleep(stopMs);
        if (isReentrant) await lock.run(() => sleep(10));
        events.push("stops");
      };
      for (;;) {
        const error = await lock.run(work).catch((each: unknown) => each);
        if (!(error instanceof LeaseLostError)) return error;
      }
    });
    await sleep(60_000);
    expect(await Promise.race([one.shutdown(), sleep(1_500).then(() => "waiting")])).toBeUndefined();
    expect(events).toEqual(["starts", "starts", "stops", "stops"]);
    expect(await Promise.all(workers)).toMatchObject([{ code: "CLOSED" }, { code: "CLOSED" }]);
  }),
);
