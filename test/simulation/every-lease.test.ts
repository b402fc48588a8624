/** The rules that every kind of lease and callback follows. A new kind gets a row in one of the two tables. */

import { EventEmitter, once } from "node:events";
import { AbortedError, type Client, connect, type Lease, type Logger } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import { DoubleBarrier, Queue, WorkerId } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { testLogger } from "../support/logger.ts";
import { sleep } from "../support/sleep.ts";

type Held = Pick<Lease, "signal" | "transaction">;
type Callback = (lease: Held) => unknown;
/** Calls the callback at least once. A loop ends when `signal` aborts. */
type Run = (client: Client, callback: Callback, signal: AbortSignal) => Promise<unknown>;

const runTimeoutMs = 3_600_000;
const yearly = { cron: "0 3 1 1 *" };

function scheduled(options: { readonly runTimeoutMs?: number }): Run {
  return async (client, callback, signal) => {
    const schedule = new Schedule(client, "/it", { ...yearly, ...options });
    await schedule.trigger();
    return schedule.run(callback, { signal });
  };
}

const callbacks: Readonly<Record<string, Run>> = {
  mutex: (client, callback) => new Mutex(client, "/it").run(callback),
  "mutex with runTimeoutMs": (client, callback) => new Mutex(client, "/it").run(callback, { runTimeoutMs }),
  "reentrant mutex": (client, callback) => new Mutex(client, "/it", { reentrant: true }).run(callback),
  "mutex with handOffs": (client, callback) => new Mutex(client, "/it", { handOffs: 4 }).run(callback),
  "mutex with lockDelayMs": (client, callback) => new Mutex(client, "/it", { lockDelayMs: 1 }).run(callback),
  "read lock": (client, callback) => new ReadWriteLock(client, "/it").read.run(callback),
  "write lock": (client, callback) => new ReadWriteLock(client, "/it").write.run(callback),
  semaphore: (client, callback) => new Semaphore(client, "/it", { limit: 2 }).run(callback, { permits: 2 }),
  "multi-lock": (client, callback) => new MultiLock(client, ["/it", "/other"]).run(callback),
  leader: (client, callback, signal) => new LeaderLatch(client, "/it").run(callback, { signal }),
  "leader with restarts": (client, callback, signal) =>
    new LeaderLatch(client, "/it", { onError: "restart" }).run(callback, { signal }),
  shard: (client, callback, signal) => new Shards(client, "/it", { count: 1 }).run(callback, { signal }),
  "shard with restarts": (client, callback, signal) =>
    new Shards(client, "/it", { count: 1 }).run(callback, { signal, onError: "restart" }),
  schedule: scheduled({}),
  "schedule with runTimeoutMs": scheduled({ runTimeoutMs }),
  queue: async (client, callback, signal) => {
    const queue = new Queue(client, "/it");
    await queue.put(1);
    // Only its timeout asks a job to stop.
    return queue.run(callback, { signal, itemTimeoutMs: 50_000 });
  },
};

const acquisitions: Readonly<Record<string, (client: Client) => Promise<object>>> = {
  "worker id": (client) => WorkerId.acquire(client, "/it"),
  "item of take()": async (client) => {
    const queue = new Queue(client, "/it");
    await queue.put(1);
    return queue.take();
  },
  "stay in a double barrier": (client) => new DoubleBarrier(client, "/it", { members: 1 }).enter(),
  downgrade: async (client) => (await new ReadWriteLock(client, "/it").write.acquire()).downgrade(),
};

async function withClient(body: (client: Client, reported: unknown[]) => Promise<void>): Promise<void> {
  await simulate({ seed: 1 }, async (world) => {
    const reported: unknown[] = [];
    const log: Logger["warn"] = (_, fields) => {
      if (fields !== undefined && "error" in fields) reported.push(fields["error"]);
    };
    await using client = await connect(world.ensemble().connectString, {
      logger: testLogger({ warn: log, error: log }),
    });
    await client.create("/data", "old");
    await body(client, reported);
  });
}

interface Ended {
  /** The errors that the recipe has rejected with, or has logged as a warning or an error. */
  readonly reported: readonly unknown[];
  /** The reason of the lease's signal immediately after the callback, before any response of a server. */
  readonly reason: unknown;
}

/** Lets the recipe call `callback` once, and then stops the recipe. */
async function callOnce(run: Run, callback: (lease: Held, client: Client) => unknown): Promise<Ended> {
  let ended: Ended | undefined;
  await withClient(async (client, reported) => {
    const stop = new AbortController();
    let reason: unknown;
    let isCalled = false;
    const first: Callback = async (lease) => {
      if (isCalled) return undefined;
      isCalled = true;
      try {
        return await callback(lease, client);
      } finally {
        void sleep(0).then(() => {
          reason = lease.signal.reason;
          stop.abort();
        });
      }
    };
    await run(client, first, stop.signal).catch((error: unknown) => {
      // A leader's `run()` rejects after a stop.
      if (!(error instanceof AbortedError)) reported.push(error);
    });
    await sleep(1_000);
    expect(isCalled).toBe(true);
    ended = { reported, reason };
  });
  return ended as Ended;
}

function expectCopyAndJson(lease: object): void {
  const copy: Partial<Lease> = { ...lease };
  const json: unknown = JSON.parse(JSON.stringify(lease));
  expect(copy.signal).toBeInstanceOf(AbortSignal);
  expect(copy.signal).toBe((lease as Lease).signal);
  expect(Object.getOwnPropertySymbols(copy)).toEqual([]);
  expect(json).not.toHaveProperty("signal");
  if ("fencingTokens" in lease) return expect(json).toHaveProperty("fencingTokens");
  expect(copy.fencingToken).toBe((lease as Lease).fencingToken);
  expect(json).toHaveProperty("fencingToken", String(copy.fencingToken));
}

const failure = new Error("one branch failed");
const invalid = (text: string): unknown =>
  expect.objectContaining({ code: "INVALID_ARGUMENT", message: expect.stringContaining(text) });
const untilAborted = (signal: AbortSignal): Promise<unknown> => once(new EventEmitter(), "never", { signal });
const wrap = (cause: unknown): Error => new Error("the export stopped", { cause });

describe.for(Object.entries(callbacks))("the callback of a %s", ([kind, run]) => {
  test("reports its own error if it throws, and its signal aborts before the release", async () => {
    const { reported, reason } = await callOnce(run, (lease) => {
      lease.transaction().set("/data", "new");
      throw failure;
    });
    expect(reported).toEqual([failure]);
    expect(reason).toHaveProperty("cause", failure);
  });

  test.for([
    ["a bare", (error: unknown) => error],
    ["a wrapped", wrap],
  ] as const)("does not fail if it throws %s AbortError after a request to stop", ([, convert]) =>
    withClient(async (client, reported) => {
      const stop = new AbortController();
      let thrown: unknown;
      const callback: Callback = async (lease) => {
        // A stop does not abort the signal of a scheduled run.
        await untilAborted(kind.startsWith("schedule") ? stop.signal : lease.signal).catch((error: unknown) => {
          thrown = convert(error);
          throw thrown;
        });
      };
      const running = run(client, callback, stop.signal).catch((error: unknown) => reported.push(error));
      await sleep(40_000);
      stop.abort(new Error("deploying"));
      await Promise.all([client.shutdown(), running]);
      expect(thrown).toBeInstanceOf(Error);
      expect(reported).not.toContain(thrown);
    }),
  );

  test("fails if it returns a generator", async () => {
    const { reported, reason } = await callOnce(run, async function* () {});
    expect(reported).toEqual([invalid("generator")]);
    expect(reason).toHaveProperty("cause", reported[0]);
  });

  test("fails if it returns without commit()", async () => {
    const { reported } = await callOnce(run, (lease) => void lease.transaction().set("/data", "new"));
    expect(reported).toEqual([invalid("commit()")]);
  });

  test("succeeds if it commits, if its commit fails, or if its transaction is empty", async () => {
    const { reported } = await callOnce(run, async (lease) => {
      lease.transaction();
      const failing = lease.transaction().set("/missing", "");
      await failing.commit().catch(() => {});
      await lease.transaction().check("/data").set("/data", "new").commit();
    });
    expect(reported).toEqual([]);
  });

  test("may drop its transaction after the loss of its lease", async () => {
    const { reported } = await callOnce(run, async (lease, client) => {
      lease.transaction().set("/data", "new");
      await Promise.all([once(lease.signal, "abort"), client.close()]);
    });
    expect(reported).not.toContainEqual(invalid("commit()"));
  });

  test("gets a lease whose copy has its signal and token, and whose JSON has the token as a string", async () => {
    expect((await callOnce(run, expectCopyAndJson)).reported).toEqual([]);
  });
});

test.for(Object.entries(acquisitions))(
  "the copy of a %s has its signal and token, and its JSON has the token as a string",
  ([, acquire]) => withClient(async (client) => expectCopyAndJson(await acquire(client))),
);

test("a scheduled run is recorded as interrupted if it wraps the AbortError of a stop", () =>
  withClient(async (client, reported) => {
    const stop = new AbortController();
    const job = (): Promise<unknown> => {
      stop.abort();
      return untilAborted(stop.signal).catch((error: unknown) => Promise.reject(wrap(error)));
    };
    await scheduled({})(client, job, stop.signal);
    expect(await new Schedule(client, "/it", yearly).history()).toMatchObject([{ outcome: "interrupted" }]);
    expect(reported).toEqual([]);
  }));

test("a scheduled run keeps its methods in a copy", async () => {
  const { reported } = await callOnce(scheduled({}), async (run) => {
    const { assertHeld, transaction, validUntil } = { ...(run as Lease) } as Lease;
    assertHeld();
    expect(validUntil).toBeGreaterThan(0);
    await transaction().set("/data", "new").commit();
  });
  expect(reported).toEqual([]);
});
