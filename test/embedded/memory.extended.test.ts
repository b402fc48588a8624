/**
 * Every promise and timer keeps the asynchronous context in which it was created. If a context refers to a promise, for
 * example through a lease, a job that starts its own next run can therefore retain all its former runs.
 */

import { AsyncResource } from "node:async_hooks";
import { once } from "node:events";
import { Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { TracerProvider } from "@opentelemetry/sdk-trace";
import { type Client, connect, type Lease } from "@quorate/core";
import { RunningJob } from "@quorate/core/internal";
import { MultiLock, Mutex, ReadWriteLock, runAsOwner, Semaphore } from "@quorate/lock";
import { inheritRunTimeout } from "@quorate/lock/internal";
import { currentLease, QuorateModule, WithLock, type WithLockOptions } from "@quorate/nestjs";
import { Queue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { findContender } from "../../packages/core/src/recipe/wait-queue/own-contenders.ts";
import { Exported } from "../../packages/otel/test/support/exported.ts";
import { type LockOfAnyKind } from "../support/any-lease.ts";
import { countRetained } from "../support/process/count-retained.ts";

const runCount = 20;
/** The latest runs, and the first one, in whose context the session's timers may have started. */
const maxRetained = 4;

let server: EmbeddedServer;
let client: Client;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  onTestFinished(() => server.close());
  onTestFinished(() => client.close());
});

/** One run of a job. It calls `work` with an object that must not outlive the run. */
type Run = (work: (used: object) => void) => Promise<unknown>;

/** Starts each run in the context of the previous one, and counts the objects that the last context retains. */
async function retainedBy(run: Run, start: "after" | "during" = "after"): Promise<number> {
  const refs: WeakRef<object>[] = [];
  const pending: Promise<unknown>[] = [];
  const startRun = (): void => void pending.push(run(work));
  let next = startRun;
  function work(used: object): void {
    refs.push(new WeakRef(used));
    // This keeps the context as a timer does.
    next = AsyncResource.bind(startRun);
    if (start === "during" && refs.length < runCount) next();
  }
  while (refs.length < runCount) {
    next();
    while (pending.length > 0) await pending.shift();
  }
  // The last context stays reachable until the test ends.
  onTestFinished(() => void (next = startRun));
  return countRetained(refs);
}

describe.for([{}, { runTimeoutMs: 600_000 }])("a job that starts its next run, with %o,", (options) => {
  const locks: Record<string, () => Pick<LockOfAnyKind, "run">> = {
    "a mutex": () => new Mutex(client, "/lock"),
    "a reentrant mutex": () => new Mutex(client, "/lock", { reentrant: true }),
    "a reentrant mutex with handOffs": () => new Mutex(client, "/lock", { reentrant: true, handOffs: 2 }),
    "a read lock": () => new ReadWriteLock(client, "/lock").read,
    "a write lock": () => new ReadWriteLock(client, "/lock").write,
    "a semaphore": () => new Semaphore(client, "/lock", { limit: 1 }),
    "a MultiLock": () => new MultiLock(client, ["/a", "/b"]),
  };

  test.for(Object.entries(locks))("frees the former leases of %s", async ([, create]) => {
    const lock = create();
    expect(await retainedBy((work) => lock.run(work, options))).toBeLessThanOrEqual(maxRetained);
    expect(await retainedBy((work) => create().run(work, options), "during")).toBeLessThanOrEqual(maxRetained);
  });

  test.for([
    { reentrant: true, start: "after" },
    { reentrant: false, start: "after" },
    { reentrant: false, start: "during" },
  ] as const)("frees the former leases of @WithLock() with %o", async ({ reentrant, start }) => {
    const run = await lockedMethod({ ...options, reentrant });
    expect(await retainedBy(run, start)).toBeLessThanOrEqual(maxRetained);
  });
});

async function lockedMethod(options: WithLockOptions) {
  class Job {
    async run(work: (lease: Lease) => unknown): Promise<void> {
      await work(currentLease());
    }
  }
  const descriptor = Object.getOwnPropertyDescriptor(Job.prototype, "run") ?? {};
  WithLock("/lock", options)(Job.prototype, "run", descriptor);
  Object.defineProperty(Job.prototype, "run", descriptor);
  // oxlint-disable-next-line typescript/no-extraneous-class -- it is decorated below
  class App {}
  Module({ imports: [QuorateModule.forRoot({ servers: server.connectString })], providers: [Job] })(App);
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false });
  onTestFinished(() => app.close());
  return (work: (lease: Lease) => unknown) => app.get(Job).run(work);
}

test("@WithLock() frees former leases if the method calls itself and releases early", async () => {
  const method = await lockedMethod({ reentrant: false });
  const run: Run = (work) =>
    method((lease) => {
      work(lease);
      return lease.release();
    }).catch((error: unknown) => expect(error).toMatchObject({ reason: "released" }));
  expect(await retainedBy(run, "during")).toBeLessThanOrEqual(maxRetained);
});

test("@WithLock() frees former leases that were lost", async () => {
  const method = await lockedMethod({});
  const run: Run = (work) =>
    method(async (lease) => {
      work(lease);
      for (const name of await client.children("/lock")) await client.delete(`/lock/${name}`);
      await lease.transaction().commit();
    }).catch((error: unknown) => expect(error).toMatchObject({ reason: "node-deleted" }));
  expect(await retainedBy(run)).toBeLessThanOrEqual(maxRetained);
});

test("@WithLock() frees former leases after runTimeoutMs", async () => {
  const method = await lockedMethod({ runTimeoutMs: 1, reentrant: false });
  const run: Run = (work) =>
    method((lease) => {
      work(lease);
      return lease.signal.aborted || once(lease.signal, "abort");
    }).catch((error: unknown) => expect(error).toMatchObject({ code: "TIMEOUT" }));
  expect(await retainedBy(run)).toBeLessThanOrEqual(maxRetained);
});

test.for(["read", "write"] as const)(
  "a %s lock frees the former leases of an owner whose holds overlap",
  async (mode) => {
    const lock = new ReadWriteLock(client, "/lock")[mode];
    const leases: WeakRef<Lease>[] = [];
    let lease: Lease | undefined;
    while (leases.length < runCount) {
      const next = await lock.acquire({ owner: "job" });
      await lease?.release();
      lease = next;
      leases.push(new WeakRef(lease));
    }
    expect(await countRetained(leases)).toBeLessThanOrEqual(maxRetained);
  },
);

test("a nested lease does not keep the runTimeoutMs of a call that has ended in time", async () => {
  const mutex = new Mutex(client, "/lock");
  const ended = await mutex.run((lease) => lease, { runTimeoutMs: 600_000 });
  await using nested = await mutex.acquire();
  expect(inheritRunTimeout(ended, nested) === nested).toBe(true);
});

test("run() frees former owners that refer to promises", async () => {
  const mutex = new Mutex(client, "/lock", { reentrant: true });
  const run: Run = (work) => {
    const owner = { ready: Promise.resolve() };
    return mutex.run(() => work(owner), { owner });
  };
  expect(await retainedBy(run)).toBeLessThanOrEqual(maxRetained);
});

test("runAsOwner() frees former leases", async () => {
  const mutex = new Mutex(client, "/lock", { reentrant: true });
  expect(await retainedBy((work) => runAsOwner({}, () => mutex.run(work)))).toBeLessThanOrEqual(maxRetained);
});

test.for(["run", "consume"])("queue.%s() frees former jobs if each job starts the next consumer", async (method) => {
  const queue = new Queue<number>(client, "/queue");
  const run: Run = async (work) => {
    await queue.put(1);
    const stop = new AbortController();
    const handle = (): void => {
      work(RunningJob.enclosing().at(-1) ?? expect.fail("no job is running"));
      stop.abort("done");
    };
    if (method === "run") return queue.run(handle, { signal: stop.signal });
    for await (const _ of queue.consume({ signal: stop.signal })) handle();
  };
  expect(await retainedBy(run)).toBeLessThanOrEqual(maxRetained);
});

test("the instrumentation frees the spans of former waits", async () => {
  const spans: WeakRef<object>[] = [];
  const onStart = (span: { readonly name: string }): void => {
    if (span.name === "acquire lock") spans.push(new WeakRef(span));
  };
  await using exported = new Exported();
  // An exporter would keep the spans.
  const spanProcessors = [{ onStart, onEnd() {}, async forceFlush() {}, async shutdown() {} }];
  exported.instrumentation.setTracerProvider(new TracerProvider({ spanProcessors }));
  const mutex = new Mutex(client, "/lock", { reentrant: true });
  await retainedBy((work) => mutex.run(work));
  expect(spans).toHaveLength(runCount);
  expect(await countRetained(spans)).toBeLessThanOrEqual(maxRetained);
});

test("a read lock that is never idle frees its former readers", async () => {
  const { read } = new ReadWriteLock(client, "/lock");
  const queue = { directory: "/lock", marker: "__READ__", others: ["__WRIT__"] };
  const readers: WeakRef<object>[] = [];
  let lease: Lease | undefined;
  while (readers.length < runCount) {
    const next = await read.acquire();
    await lease?.release();
    lease = next;
    const [name = ""] = await client.children("/lock");
    readers.push(new WeakRef(findContender(client.session, queue, name) ?? expect.fail("the reader is not tracked")));
  }
  expect(await countRetained(readers)).toBeLessThanOrEqual(maxRetained);
});

test("the list of open clients frees closed clients and their leases", async () => {
  const dropped: WeakRef<object>[] = [];
  const useAndClose = async (): Promise<void> => {
    const other = await connect(server.connectString);
    dropped.push(new WeakRef(other), new WeakRef(await new Mutex(other, "/lock").acquire()));
    await other.close();
  };
  for (let run = 0; run < runCount; run++) await useAndClose();
  expect(await countRetained(dropped)).toBeLessThanOrEqual(maxRetained);
});
