import { ConfigWatcher } from "@quorate/config";
import { type Client, connect, wireDriver } from "@quorate/core";
import { keepAlive } from "@quorate/core/recipe";
import { LeaderLatch } from "@quorate/leader";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ErrorCode, type Operation } from "@quorate/protocol";
import { Schedule } from "@quorate/schedule";
import { Shards } from "@quorate/shards";
import {
  AtomicCounter,
  Barrier,
  CountDownLatch,
  DoubleBarrier,
  IdGenerator,
  Queue,
  SharedValue,
  WorkerId,
} from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { testLogger } from "../support/logger.ts";
import { sleep } from "../support/sleep.ts";
import { describeOperation, Link, type Request } from "../sweep/support/link.ts";
import { inVirtualTime } from "../sweep/support/virtual-time.ts";

type Call = (options: { readonly signal: AbortSignal }) => Promise<unknown>;

interface Row {
  /** Prepares the call. `other` suffers no fault. */
  readonly start: (client: Client, other: Client) => Call | Promise<Call>;
  /** Matches the cleanup that is not a plain delete. */
  readonly cleanup?: RegExp;
  /** Asserts on the server's state at the end. */
  readonly check?: (other: Client) => Promise<unknown>;
}

const path = "/deep/recipe";
const nothing = (): void => {};

async function deadLettered(client: Client, other: Client): Promise<{ queue: Queue<string>; id: string }> {
  const theirs = new Queue<string>(other, path);
  await theirs.put("job");
  await (await theirs.take()).deadLetter();
  return { queue: new Queue<string>(client, path), id: (await theirs.failed.list())[0]?.id ?? "" };
}

const rows: Record<string, Row> = {
  "Mutex.run()": { start: (client) => (call) => new Mutex(client, path).run(nothing, call) },
  "Mutex.run() with a lock delay": {
    start: (client) => (call) => new Mutex(client, path, { lockDelayMs: 100 }).run(nothing, call),
    check: async (other) => expect(await other.exists(`${path}/held`)).toBeUndefined(),
  },
  "Mutex.run() after a lost lock": {
    async start(client, other) {
      await other.create(`${path}/held`, "theirs", { parents: true });
      return (call) => new Mutex(client, path, { lockDelayMs: 100 }).run(nothing, call);
    },
  },
  "ReadWriteLock.read.run()": { start: (client) => (call) => new ReadWriteLock(client, path).read.run(nothing, call) },
  "MultiLock.run()": { start: (client) => (call) => new MultiLock(client, ["/a", "/b"]).run(nothing, call) },
  "Semaphore.run()": { start: (client) => (call) => new Semaphore(client, path, { limit: 2 }).run(nothing, call) },
  "LeaderLatch.run()": { start: (client) => (call) => new LeaderLatch(client, path).run(nothing, call) },
  "Shards.run()": {
    start: (client) => (call) => new Shards(client, path, { count: 1 }).run(() => sleep(2_000), call),
    // The member announces that it is leaving, and plans for the others until it has left.
    cleanup: /setData \S+\/members/,
  },
  "Schedule.run()": {
    start: (client) => (call) => new Schedule(client, path, { every: "1d" }).run(nothing, call),
    // A write of the state may be a claim, which is never cancelled.
    cleanup: /\/state/,
  },
  "Schedule.trigger()": {
    async start(client, other) {
      await new Schedule(other, path, { every: "1d" }).pause();
      return (call) => new Schedule(client, path, { every: "1d" }).trigger(call);
    },
  },
  "keepAlive()": {
    start: (client) => async (call) =>
      (await keepAlive(client, path, "1", { mode: "ephemeral-sequential", ...call })).close(),
  },
  "WorkerId.acquire()": {
    start: (client) => async (call) => (await WorkerId.acquire(client, path, { count: 2, ...call })).release(),
  },
  "Barrier.set()": { start: (client) => (call) => new Barrier(client, path).set(call) },
  "CountDownLatch.countDown()": {
    start: (client) => (call) => new CountDownLatch(client, path, { count: 2 }).countDown(call),
  },
  "DoubleBarrier.enter()": {
    start: (client) => async (call) => {
      const barrier = new DoubleBarrier(client, path, { members: 1 });
      await barrier.enter(call);
      await barrier.leave(call).catch(() => barrier.leave());
    },
    // The last member to leave closes the round.
    cleanup: /delete \S+\/ready/,
  },
  "AtomicCounter.increment()": {
    start: (client) => async (call) => {
      const counter = new AtomicCounter(client, path);
      await counter.increment(call);
      await counter.increment(call);
    },
  },
  "IdGenerator.next()": { start: (client) => (call) => new IdGenerator(client, path).next(call) },
  "SharedValue.set() and edit()": {
    start: (client) => async (call) => {
      const value = new SharedValue<number>(client, path, { initial: 0 });
      await value.set(1, call);
      await value.edit((count) => count + 1, call);
    },
  },
  "ConfigWatcher.set() and edit()": {
    async start(client) {
      const config = await ConfigWatcher.open(client, path, { codec: "text", default: "", history: 2 });
      return async (call) => {
        await config.set("a", call);
        await config.edit((text) => `${text}b`, call);
      };
    },
  },
  "Queue.put()": { start: (client) => (call) => new Queue(client, path).put("job", call) },
  "Queue.put() with a key and a delay": {
    start: (client) => (call) => new Queue(client, path).put("job", { key: "key", delayMs: 1, ...call }),
  },
  "Queue.put() on a full queue": {
    async start(client, other) {
      await new Queue(other, path, { maxItems: 1 }).put("theirs");
      return (call) => new Queue(client, path, { maxItems: 1 }).put("mine", call);
    },
  },
  "Queue.take()": {
    async start(client, other) {
      await new Queue(other, path).put("job");
      return async (call) => (await new Queue(client, path).take(call)).release();
    },
    // The claim is deleted and refunded.
    cleanup: /delete \S+\/claims\//,
  },
  "Queue.failed.retry()": {
    async start(client, other) {
      const { queue, id } = await deadLettered(client, other);
      return (call) => queue.failed.retry(id, call);
    },
  },
};

const faults = {
  "a lost request": (request, link) => {
    request.drop();
    setTimeout(() => link.disconnect(), 1);
  },
  "a lost response": (request, link) => {
    request.dropResponse();
    setTimeout(() => link.disconnect(), 1);
  },
  throttling: (request) => request.reject(ErrorCode.THROTTLED_OP),
} satisfies Record<string, (request: Request, link: Link) => void>;

type Fault = (typeof faults)[keyof typeof faults];

/** Whether the request creates or changes a znode. A quorum sync is a transaction that only checks. */
function stores(operation: { readonly op: string }): boolean {
  return "operations" in operation
    ? (operation.operations as Operation[]).some(stores)
    : /^(create|set(Data|Acl))/.test(operation.op);
}

interface Setup {
  readonly server: EmbeddedServer;
  readonly link: Link;
  readonly client: Client;
  readonly other: Client;
}

async function onServer<T>(run: (setup: Setup) => Promise<T>): Promise<T> {
  let server: EmbeddedServer | undefined;
  let result: T | undefined;
  const play = async (): Promise<void> => {
    server = await EmbeddedServer.start({ listen: false });
    const link = new Link(server.transport, nothing);
    const logger = testLogger({});
    await using other = await connect(server.connectString, { driver: wireDriver({ transport: server.transport }) });
    await using client = await connect(server.connectString, { driver: wireDriver({ transport: link }), logger });
    result = await run({ server, link, client, other });
  };
  await inVirtualTime({ play, describePending: () => "the call", stop: () => void server?.close() });
  return result as T;
}

/**
 * Injects the fault at the call's request number `at`, and aborts the call.
 *
 * @returns the writes after the abort; undefined if the call has fewer requests
 */
async function lateWrites({ start, cleanup, check }: Row, fault: Fault, at: number): Promise<string[] | undefined> {
  let late: string[] | undefined;
  await onServer(async ({ server, client, other, link }) => {
    const call = await start(client, other);
    const controller = new AbortController();
    let requests = 0;
    link.onRequest = (request) => {
      const description = describeOperation(request.operation);
      if (stores(request.operation) && cleanup?.test(description) !== true) late?.push(`${at}: ${description}`);
      if (++requests !== at) return;
      fault(request, link);
      queueMicrotask(() => {
        late = [];
        controller.abort();
      });
    };
    const calling = call({ signal: controller.signal }).catch((error: unknown) => {
      if (!controller.signal.aborted) throw error;
    });
    await Promise.race([calling, sleep(1_000)]);
    if (late === undefined) {
      link.onRequest = nothing;
      controller.abort();
    }
    await calling;
    await sleep(5_000);
    expect(server.leaks().ephemerals, `request ${at}`).toEqual([]);
    await check?.(other);
  });
  return late;
}

describe.each(Object.entries(faults))("after %s and an abort", (_, fault) => {
  test.each(Object.entries(rows))("%s makes no new write and leaves no ephemeral znode", async (__, row) => {
    const found: string[] = [];
    let at = 1;
    for (let late; (late = await lateWrites(row, fault, at)) !== undefined; at++) found.push(...late);
    expect(at).toBeGreaterThan(1);
    expect(found.join("\n")).toBe("");
  });

  /** Aborts the first of two calls that share a write. @returns the result of `count` */
  async function shared(
    start: (client: Client) => (index: number, options: { readonly signal?: AbortSignal }) => Promise<unknown>,
    count: (other: Client) => Promise<number[]>,
    write: Operation["op"],
  ): Promise<number[]> {
    return onServer(async ({ client, other, link }) => {
      const call = start(client);
      await call(2, {});
      const controller = new AbortController();
      link.onRequest = (request) => {
        if (request.operation.op !== write || controller.signal.aborted) return;
        fault(request, link);
        controller.abort();
      };
      const [first, second] = await Promise.allSettled([call(0, { signal: controller.signal }), call(1, {})]);
      expect(first).toMatchObject({ reason: { code: "ABORTED", outcome: "unknown" } });
      // After a lost response, the counter cannot tell its own write from an equal one.
      if (second.status === "rejected")
        expect([isApplied, second.reason]).toMatchObject([true, { outcome: "unknown" }]);
      return count(other);
    });
  }
  const isApplied = fault === faults["a lost response"];

  test("AtomicCounter.add() is not resent together with another call, which applies once", async () => {
    const start = (client: Client) => {
      const counter = new AtomicCounter(client, path);
      return (index: number, options: object) => counter.add(10 ** index, options);
    };
    const count = async (other: Client) => [Number(await new AtomicCounter(other, path).get())];
    expect(await shared(start, count, "setData")).toEqual([isApplied ? 111 : 110]);
  });

  test("Queue.put() is not resent together with another call, which applies once", async () => {
    const start = (client: Client) => {
      const queue = new Queue<number>(client, path);
      return (index: number, options: object) => queue.put(index, options);
    };
    const count = async (other: Client) =>
      (await new Queue<number>(other, path).list()).map(({ value }) => value ?? -1);
    expect(await shared(start, count, "multi")).toEqual(isApplied ? [2, 0, 1] : [2, 1]);
  });
});

test("AtomicCounter.add() applies once if a call that shares its lost create aborts during the retry", async () => {
  await onServer(async ({ client, other, link }) => {
    const counter = new AtomicCounter(client, "/counter");
    const controller = new AbortController();
    let creates = 0;
    link.onRequest = (request) => {
      if (!request.operation.op.startsWith("create") || ++creates > 2) return;
      if (creates === 1) {
        request.drop();
        void sleep(1).then(() => link.disconnect());
      } else {
        request.reject(ErrorCode.THROTTLED_OP);
        controller.abort();
      }
    };
    const calls = await Promise.allSettled([counter.add(1, { signal: controller.signal }), counter.add(10)]);
    expect(calls.map(({ status }) => status)).toEqual(["rejected", "fulfilled"]);
    expect(Number(await new AtomicCounter(other, "/counter").get())).toBe(10);
  });
});
