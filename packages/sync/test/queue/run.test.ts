import { AsyncLocalStorage } from "node:async_hooks";
import { LeaseLostError, readAcl } from "@quorate/core";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { Queue, type QueueItem, type QueueOptions, type QueueRunOptions } from "../../src/index.ts";
import { expectEmpty } from "./support/taking.ts";

const path = "/jobs";
const backoff = { initialMs: 1, maxMs: 2 };

/** A queue with these values, and a loop that runs until `finish()`. */
async function started<Value>(
  values: readonly Value[],
  callback: (item: QueueItem<Value>) => unknown,
  { maxAttempts, ...options }: QueueRunOptions & Pick<QueueOptions, "maxAttempts"> = {},
) {
  const own = await zookeeperForTest();
  const [client, observer] = [await own.open(), await own.open()];
  const queue = new Queue<Value>(observer, path);
  await queue.putMany(values);
  const stop = new AbortController();
  const running = new Queue<Value, Value>(client, path, { maxAttempts }).run(callback, {
    backoff,
    signal: stop.signal,
    ...options,
  });
  const finish = async (): Promise<void> => {
    await eventually(async () => (await queue.size()) === 0);
    stop.abort();
    await running;
  };
  return { ...own, client, observer, queue, stop, running, finish };
}

function latch(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);

test("run() acks each item whose callback returns, one at a time and in order by default", async () => {
  const seen: number[] = [];
  const { observer, finish, warnings } = await started(range(20), (item) => void seen.push(item.value));
  await finish();
  expect(seen).toEqual(range(20));
  expect(warnings).toEqual([]);
  await expectEmpty(observer, path);
});

test("on abort run() finishes the items in flight, claims no others, and resolves", async () => {
  const { opened, open } = latch();
  const items: QueueItem<number>[] = [];
  const { queue, stop, running } = await started(range(10), (item) => items.push(item) && opened, { concurrency: 4 });
  await eventually(() => items.length === 4);
  stop.abort();
  expect(await queue.stats()).toMatchObject({ claimed: 4, ready: 6 });
  open();
  await running;
  expect(items.map(({ signal }) => signal.aborted)).toEqual([false, false, false, false]);
  expect((await queue.list()).map(({ value, attempts }) => [value, attempts])).toEqual(
    [4, 5, 6, 7, 8, 9].map((value) => [value, 0]),
  );
});

test("run() resolves without a claim if its signal has already aborted", async () => {
  const { queue, running } = await started([1], () => {}, { signal: AbortSignal.abort() });
  await running;
  expect(await queue.list()).toMatchObject([{ attempts: 0 }]);
});

const circular: Record<string, unknown> = {};
circular["self"] = circular;

test.for<[string, unknown, unknown]>([
  ["an Error", new Error("no such tenant"), "no such tenant"],
  ["an Error without a message", new RangeError(), "RangeError"],
  ["an Error with a cause", new Error("fetch failed", { cause: new Error("reset") }), "fetch failed: reset"],
  ["a string", "busy", "busy"],
  ["undefined", undefined, "undefined"],
  ["an object", { status: 503, config: { headers: { Authorization: "Bearer secret" } } }, '{"status":503}'],
  ["a circular object", circular, "Object without a message"],
])("run() retries an item whose callback throws %s, then dead-letters it with a reason", async ([, thrown, reason]) => {
  const attempts: number[] = [];
  const callback = (item: QueueItem<string>): void => {
    if (item.value === "good") return;
    attempts.push(item.attempts);
    throw thrown;
  };
  const { queue, finish } = await started(["bad", "good"], callback, { maxAttempts: 3, concurrency: 2 });
  await finish();
  expect(attempts).toEqual([1, 2, 3]);
  expect(await queue.failed.list()).toMatchObject([{ value: "bad", attempts: 3, reason }]);
});

test("run() leaves an item alone that its callback has acked, released or dead-lettered", async () => {
  const seen: string[] = [];
  const actions: Record<string, (item: QueueItem<string>) => unknown> = {
    ack: (item) => item.ack({ with: (effects) => effects.create("/receipt") }),
    "ack without await": (item) => void item.ack(),
    release: (item) => item.attempts === 1 && item.release(),
    "release without await": (item) => item.attempts === 1 && void item.release({ delayMs: 1 }),
    deadLetter: (item) => item.deadLetter({ reason: "unknown tenant" }),
  };
  const callback = (item: QueueItem<string>): unknown => seen.push(item.value) && actions[item.value]?.(item);
  const { queue, observer, finish, warnings } = await started(Object.keys(actions), callback);
  await finish();
  expect(seen.toSorted()).toEqual([...Object.keys(actions), "release", "release without await"].sort());
  expect(await queue.failed.list()).toMatchObject([{ value: "deadLetter", reason: "unknown tenant" }]);
  expect(await observer.exists("/receipt")).toBeDefined();
  expect(warnings).toEqual([]);
});

test("run() does not retry an item whose callback throws after its ack", async () => {
  let calls = 0;
  const { observer, finish } = await started([1], async (item) => {
    calls++;
    void item.ack();
    throw new Error("late");
  });
  await finish();
  expect(calls).toBe(1);
  await expectEmpty(observer, path);
});

const failingAck = (item: QueueItem<number>): Promise<void> =>
  item.ack({ with: (effects) => effects.create("/missing/receipt") });

test.for<[string, (item: QueueItem<number>) => unknown]>([
  ["after the callback returns", (item) => void failingAck(item)],
  ["after the callback returns, with a handler", (item) => void failingAck(item).catch(() => {})],
  [
    "while the callback runs",
    async (item) => {
      void failingAck(item);
      await failingAck(item).catch(() => {});
    },
  ],
])("run() fails the attempt if an ack that was not awaited fails %s", async ([, callback]) => {
  const { queue, finish } = await started([1], callback, { maxAttempts: 1 });
  await finish();
  expect(await queue.failed.list()).toMatchObject([{ reason: expect.stringContaining("/missing/receipt") }]);
});

test("run() removes the item if the callback calls ack() again after a failed ack", async () => {
  const { observer, finish, warnings } = await started([1], (item) => failingAck(item).catch(() => item.ack()));
  await finish();
  expect(warnings).toEqual([]);
  await expectEmpty(observer, path);
});

test.for<[string, unknown]>([
  ["a generator function", function* () {}],
  ["an async generator function", async function* () {}],
  ["a callback with a second parameter", (_job: unknown, done: () => void) => done()],
])("run() rejects %s before it claims an item", async ([, callback]) => {
  const queue = new Queue(await (await zookeeperForTest()).open(), path);
  await queue.put(1);
  await expect(queue.run(callback as never)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining("async function"),
  });
  await using item = await queue.take();
  expect(item.attempts).toBe(1);
});

const loseOtherLease = (): never => {
  throw new LeaseLostError("lock /other is lost", { reason: "deadline-passed" });
};

test.for<[string, (item: QueueItem<number>) => Promise<void>, string]>([
  ["an ack() whose write fails", failingAck, "/missing/receipt"],
  ["an ack() whose `with` has lost another lease", (item) => item.ack({ with: loseOtherLease }), "/other"],
  ["an ack() whose `with` is a generator function", (item) => item.ack({ *with() {} }), "generator"],
  ["an invalid ack()", async (item) => item.ack({ width: () => {} } as never), "invalid option"],
  ["an invalid release()", (item) => item.release({ delayMs: -3 }), "invalid option"],
  ["an invalid deadLetter()", async (item) => item.deadLetter({ reason: 5 as never }), "invalid option"],
  ["an aborted deadLetter()", (item) => item.deadLetter({ signal: AbortSignal.abort() }), "abort"],
])("run() fails the attempt if the callback catches the error of %s", async ([, decline, reason]) => {
  const { queue, finish } = await started([1], (item) => decline(item).catch(() => {}), { maxAttempts: 1 });
  await finish();
  expect(await queue.failed.list()).toMatchObject([{ reason: expect.stringContaining(reason) }]);
});

test.for(["release", "deadLetter"] as const)(
  "run() keeps the item if a caught %s() lacks permission",
  async (method) => {
    const client = await (await zookeeperForTest()).open();
    const queue = new Queue(client, path, { maxAttempts: 1 });
    await queue.put(1);
    await client.create(`${path}/failed`, null, { acl: readAcl });
    const stop = new AbortController();
    const running = queue.run((item) => item[method]().catch(() => stop.abort()), { signal: stop.signal });
    await Promise.allSettled([running]);
    expect(await queue.size()).toBe(1);
  },
);

test("run() lets the callback ack an item after a failed release()", async () => {
  const { observer, finish, warnings } = await started([1], (item) =>
    item.release({ delayMs: -3 }).catch(() => item.ack()),
  );
  await finish();
  expect(warnings).toEqual([]);
  await expectEmpty(observer, path);
});

test.for(["awaited", "not awaited"])("itemTimeoutMs ends an ack that hangs in `with` and is %s", async (kind) => {
  const callback = (item: QueueItem<number>): unknown => {
    const acking = item.ack({ with: () => new Promise(() => {}) });
    return kind === "awaited" && acking;
  };
  const { queue, finish } = await started([1], callback, { itemTimeoutMs: 10, maxAttempts: 1 });
  await finish();
  expect(await queue.failed.list()).toMatchObject([{ reason: expect.stringContaining("timed out") }]);
});

test("the loops of two clients in one process do not run the last attempts of two suspects together", async () => {
  const { open } = await zookeeperForTest();
  const crashed = await open();
  for (const name of ["/a", "/b"]) {
    await new Queue(crashed, name).put(name);
    await new Queue(crashed, name).take();
  }
  await crashed.close();
  const [a, b] = [new Queue(await open(), "/a", { maxAttempts: 1 }), new Queue(await open(), "/b", { maxAttempts: 1 })];
  await b.put("other");
  const seen: unknown[] = [];
  const { opened, open: proceed } = latch();
  const stop = new AbortController();
  const loops = [a.run(({ value }) => seen.push(value) && opened, { signal: stop.signal })];
  await eventually(() => seen.length === 1);
  loops.push(b.run(({ value }) => seen.push(value), { signal: stop.signal }));
  await eventually(() => seen.length > 1);
  proceed();
  await eventually(() => seen.length === 3);
  stop.abort();
  await Promise.all(loops);
  expect(seen).toEqual(["/a", "other", "/b"]);
});

test("itemTimeoutMs aborts item.signal, counts as a failure, and rejects the callback's later writes", async () => {
  const outcomes: unknown[] = [];
  const callback = async (item: QueueItem<number>): Promise<void> => {
    const early = item.transaction().create("/early");
    await new Promise((resolve) => item.signal.addEventListener("abort", resolve));
    const writes = [item.ack(), item.deadLetter(), early.commit(), item.transaction().create("/late").commit()];
    outcomes.push([item.signal.reason, ...(await Promise.all(writes.map((write) => failureOf(write))))]);
  };
  const { queue, observer, finish } = await started([1], callback, { itemTimeoutMs: 10, maxAttempts: 2 });
  await finish();
  const expected = [{ code: "TIMEOUT" }, ...range(4).map(() => ({ code: "LEASE_LOST" }))];
  expect(outcomes).toMatchObject([expected, expected]);
  expect(await queue.failed.list()).toMatchObject([{ attempts: 2, reason: expect.stringContaining("timed out") }]);
  expect(await observer.children("/")).not.toContain("early");
});

test("itemTimeoutMs follows fake timers that were installed before the server started", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { open } = await zookeeperForTest();
  const queue = new Queue(await open(), path, { maxAttempts: 1 });
  await queue.put("job");
  const stop = new AbortController();
  const { opened, open: onStarted } = latch();
  const callback = ({ signal }: QueueItem<unknown>): Promise<unknown> => {
    onStarted();
    return new Promise((resolve) => signal.addEventListener("abort", resolve));
  };
  const running = queue.run(callback, { itemTimeoutMs: 60_000, signal: stop.signal });
  await opened;
  stop.abort();
  await vi.advanceTimersByTimeAsync(60_000);
  await running;
  expect(await queue.failed.list()).toMatchObject([{ reason: expect.stringContaining("timed out") }]);
});

test("run() logs a lost session and continues in the next one", async () => {
  const attempts: number[] = [];
  const { server, client, observer, finish, warnings } = await started([1], async (item) => {
    attempts.push(item.attempts);
    if (item.attempts === 1) await new Promise((resolve) => item.signal.addEventListener("abort", resolve));
  });
  await eventually(() => attempts.length === 1);
  server.expireSession(client.session.id);
  await finish();
  expect(attempts).toEqual([1, 2]);
  expect(warnings).toContainEqual(expect.stringContaining("lost the lease on item"));
  await expectEmpty(observer, path);
});

test("run() rejects with NO_AUTH when an ack is forbidden, after the other items in flight have ended", async () => {
  const latches = [latch(), latch()];
  const events: string[] = [];
  const callback = async ({ value }: QueueItem<number>): Promise<void> => {
    events.push("started");
    await latches[value]?.opened;
    events.push("ended");
  };
  const { observer, queue, running } = await started([0, 1], callback, { concurrency: 2 });
  const failure = failureOf(running).finally(() => events.push("rejected"));
  await eventually(() => events.length === 2);
  // Every permission except delete.
  await observer.setAcl(`${path}/items`, [{ perms: 23, id: { scheme: "world", id: "anyone" } }]);
  latches[0]?.open();
  await eventually(async () => (await queue.stats()).claimed === 1);
  latches[1]?.open();
  expect(await failure).toMatchObject({ code: "NO_AUTH" });
  expect(events).toEqual(["started", "started", "ended", "ended", "rejected"]);
  expect(await queue.stats()).toMatchObject({ claimed: 0, ready: 2 });
});

test("run() processes all items if its concurrency exceeds the limit on ephemeral znodes", async () => {
  const { open, warnings } = await zookeeperForTest();
  const observer = await open();
  await new Queue(observer, path).putMany(range(200));
  const { opened, open: proceed } = latch();
  const stop = new AbortController();
  const queue = new Queue(await open({ maxRequestBytes: 8_192 }), path);
  const running = queue.run(() => opened, { concurrency: 200, signal: stop.signal });
  await eventually(() => warnings.length > 1);
  proceed();
  await eventually(async () => (await queue.size()) === 0);
  stop.abort();
  await running;
  expect(warnings[0]).toContain("near its limit");
  expect(warnings[1]).toContain("could not claim an item");
  await expectEmpty(observer, path);
});

test("each callback of run() starts in the async context of the run() call", async () => {
  const storage = new AsyncLocalStorage<string>();
  const stores: unknown[] = [];
  const callback = (): void => {
    stores.push(storage.getStore());
    storage.enterWith("item");
  };
  const { finish } = await storage.run("caller", () => started(range(6), callback, { concurrency: 2 }));
  await finish();
  expect(stores).toEqual(range(6).map(() => "caller"));
});

test.for<[unknown, string]>([
  [{ concurrency: 0 }, "concurrency must be an integer from 1 to 10000, got 0"],
  [{ concurrency: 1.5 }, "concurrency must be an integer"],
  [{ itemTimeoutMs: 0 }, "itemTimeoutMs must be a number > 0"],
  [{ backoff: 100 }, "backoff must be an object"],
  [{ backoff: { initialMs: -1 } }, "backoff.initialMs must be a number from 0"],
  [{ backoff: { initialMs: 10, maxMs: 5 } }, "backoff.maxMs must be a number from 10"],
  [{ backoff: { initial: 10 } }, "did you mean initialMs?"],
  [{ timeoutMs: 10 }, "did you mean itemTimeoutMs?"],
  [{ signal: true }, "signal must be an AbortSignal"],
])("run() rejects the options %j", async ([options, message]) => {
  const { open } = await zookeeperForTest();
  const error = await failureOf(new Queue(await open(), path).run(() => {}, options as QueueRunOptions));
  expect(error).toMatchObject({ code: "INVALID_ARGUMENT", message: expect.stringContaining(message) });
});
