import { ConfigCollection, ConfigTree, ConfigWatcher, deleteConfig } from "@quorate/config";
import { type Client, connect, openAcl } from "@quorate/core";
import { createInspector } from "@quorate/inspector";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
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
import { EmbeddedServer, FaultProxy, LocalCluster, TestZooKeeper, ZooKeeperEnsemble } from "@quorate/testing";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../support/zookeeper.ts";

let server: EmbeddedServer;
let client: Client;

zookeeperForFile(async (zookeeper) => {
  server = zookeeper.server;
  client = await zookeeper.open();
});

const path = "/a";

async function syncCollection(options: never): Promise<void> {
  await using collection = await ConfigCollection.open(client, path);
  await collection.sync(options);
}

/** The intended name of an option, and a misspelling that a JavaScript program could contain. */
const calls: readonly (readonly [meant: string, wrong: string, call: (options: never) => unknown])[] = [
  ["sessionTimeoutMs", "sessionTimeout", (options) => connect(server.connectString, options)],
  ["timeoutMs", "timeout", (options) => client.get(path, options)],
  ["reentrant", "reentrent", (options) => new Mutex(client, path, options)],
  ["timeoutMs", "timeout", (options) => new Mutex(client, path).acquire(options)],
  ["timeoutMs", "timeout", (options) => new Mutex(client, path).tryAcquire(options)],
  ["onRevoke", "onRevoked", (options) => new Mutex(client, path).run(() => {}, options)],
  ["timeoutMs", "timeout", (options) => new Mutex(client, path).holder(options)],
  ["signal", "signals", (options) => new Mutex(client, path).observe(options)],
  ["lockDelayMs", "lockDelay", (options) => new MultiLock(client, [path], options)],
  ["onSuspended", "onSuspend", (options) => new ReadWriteLock(client, path, options)],
  ["timeoutMs", "timeout", (options) => new ReadWriteLock(client, path).read.acquire(options)],
  ["limit", "limits", (options) => new Semaphore(client, path, options)],
  ["permits", "permit", (options) => new Semaphore(client, path, { limit: 2 }).acquire(options)],
  ["priority", "prio", (options) => new LeaderLatch(client, path, options)],
  ["timeoutMs", "timeout", (options) => new LeaderLatch(client, path).run(() => {}, options)],
  ["signal", "signals", (options) => new LeaderLatch(client, path).terms(options)],
  ["weight", "weigth", (options) => new Shards(client, path, options)],
  ["signal", "signals", (options) => new Shards(client, path, { count: 1 }).run(() => {}, options)],
  ["healthCheck", "healthcheck", (options) => EphemeralNode.keep(client, path, null, options)],
  ["healthCheck", "healthcheck", (options) => new Group(client, path).join("me", null, options)],
  ["graceMs", "grace", (options) => watchAlive(client, path, options)],
  ["snapshotFile", "snapshotfile", (options) => ConfigWatcher.open(client, path, options)],
  ["schema", "scheme", (options) => ConfigTree.open(client, path, options)],
  ["codec", "codecs", (options) => ConfigCollection.open(client, path, options)],
  ["timeoutMs", "timeout", syncCollection],
  ["version", "versoin", (options) => deleteConfig(client, path, options)],
  ["basePath", "basepath", (options) => new ServiceRegistry(client, options)],
  ["allowChanges", "allowChange", (options) => createInspector(client, options)],
  ["address", "adress", (options) => new ServiceRegistry(client).register(options)],
  ["strategy", "stategy", (options) => new ServiceRegistry(client).discover("orders", options)],
  ["attempts", "attempt", (options) => createDispatcher(new ServiceRegistry(client), options)],
  ["timeoutMs", "timeout", (options) => new Barrier(client, path).wait(options)],
  ["members", "member", (options) => new DoubleBarrier(client, path, options)],
  ["timeoutMs", "timeout", (options) => new DoubleBarrier(client, path, { members: 1 }).enter(options)],
  ["count", "counts", (options) => new CountDownLatch(client, path, options)],
  ["blockSize", "blocksize", (options) => new IdGenerator(client, path, options)],
  ["count", "counts", (options) => WorkerId.acquire(client, path, options)],
  ["layout", "layouts", (options) => new AtomicCounter(client, path, options)],
  ["timeoutMs", "timeout", (options) => new AtomicCounter(client, path).increment(options)],
  ["initial", "initially", (options) => new SharedValue(client, path, options)],
  ["version", "versoin", (options) => new SharedValue(client, path).set(1, options)],
  ["maxItems", "maxItem", (options) => new Queue(client, path, options)],
  ["delayMs", "delay", (options) => new Queue(client, path).put(1, options)],
  ["itemTimeoutMs", "itemTimeout", (options) => new Queue(client, path).run(() => {}, options)],
  ["timeoutMs", "timeout", (options) => new Queue(client, path).take(options)],
  ["tickTimeMs", "tickTime", (options) => EmbeddedServer.start(options)],
  ["shared", "share", (options) => TestZooKeeper.open(options)],
  ["nodes", "node", (options) => ZooKeeperEnsemble.start(options)],
  ["firstPort", "firstport", (options) => LocalCluster.create("/nowhere", options)],
  ["dialRetryMs", "dialRetry", (options) => FaultProxy.listen(options)],
];

test.each(calls)("the error suggests %s for the unknown option %s", async (meant, wrong, call) => {
  const calling = async (): Promise<unknown> => call({ [wrong]: 1 } as never);
  const message = expect.stringContaining(`has no option "${wrong}": did you mean ${meant}?`);
  await expect(calling()).rejects.toMatchObject({ code: "INVALID_ARGUMENT", message });
  expect(await client.exists(path)).toBeUndefined();
});

test("every call rejects null as its options with INVALID_ARGUMENT", async () => {
  for (const [, , call] of calls) {
    const calling = async (): Promise<unknown> => call(null as never);
    await expect(calling(), String(call)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  }
});

test("acquire() rejects null as its options, and does not throw synchronously", async () => {
  await expect(new Mutex(client, path).acquire(null as never)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("one options object can be passed to a lock and to the client's calls inside it", async () => {
  const { signal } = new AbortController();
  const options = { signal, timeoutMs: 30_000, owner: "me", onRevoke: () => {} };
  const result = await new Mutex(client, "/shared/lock").run(async () => {
    const { stat } = await client.create("/shared/data", "1", { ...options, parents: true });
    await client.set("/shared/data", "2", { ...options, version: stat.version });
    return Buffer.from((await client.get("/shared/data", options)).data ?? []).toString();
  }, options);
  expect(result).toBe("2");
});

const forms: Readonly<Record<string, (name: string, value: unknown) => object>> = {
  "an own property": (name, value) => ({ [name]: value, timeoutMs: 30_000 }),
  "an inherited property": (name, value) => Object.create({ timeoutMs: 30_000, [name]: value }),
  "a getter of a class": (name, value) =>
    new (class {
      readonly timeoutMs = 30_000;
      get [name](): unknown {
        return value;
      }
    })(),
};

const safetyCalls: readonly (readonly [
  call: string,
  name: string,
  value: unknown,
  run: (options: never) => unknown,
])[] = [
  ["client.set()", "acl", openAcl, (options) => client.set(path, "", options)],
  ["client.set()", "mode", "ephemeral", (options) => client.set(path, "", options)],
  ["client.set()", "with", () => {}, (options) => client.set(path, "", options)],
  ["client.create()", "version", 0, (options) => client.create(path, "", options)],
  ["client.get()", "quorum", true, (options) => client.get(path, options)],
  ["transaction.commit()", "version", 0, (options) => client.transaction().create(path).commit(options)],
  ["counter.set()", "version", 0, (options) => new AtomicCounter(client, path).set(1, options)],
  ["value.edit()", "version", 0, (options) => new SharedValue(client, path, { initial: 0 }).edit(() => 1, options)],
  ["barrier.set()", "mode", "ephemeral", (options) => new Barrier(client, path).set(options)],
  ["barrier.remove()", "version", 0, (options) => new Barrier(client, path).remove(options)],
  ["deleteConfig()", "with", () => {}, (options) => deleteConfig(client, path, options)],
  ["mutex.acquire()", "ttlMs", 1_000, (options) => new Mutex(client, path).acquire(options)],
  ["queue.put()", "acl", openAcl, (options) => new Queue(client, path).put(1, options)],
  ["queue.put()", "with", () => {}, (options) => new Queue(client, path).put(1, options)],
];

test.each(safetyCalls)("%s rejects the safety option %s instead of ignoring it", async (_, name, value, run) => {
  for (const [form, optionsWith] of Object.entries(forms)) {
    const calling = async (): Promise<unknown> => run(optionsWith(name, value) as never);
    const message = expect.stringContaining(`has no option "${name}"`);
    await expect(calling(), form).rejects.toMatchObject({ code: "INVALID_ARGUMENT", message });
  }
  expect(await client.exists(path)).toBeUndefined();
});

test("increment() rejects id, which would not make it idempotent", async () => {
  const options = { id: "request-1", timeoutMs: 30_000 };
  await expect(new AtomicCounter(client, path).increment(options)).rejects.toThrow('has no option "id"');
});

test.each(Object.entries(forms))("set() applies a version that is %s", async (_, optionsWith) => {
  const value = new SharedValue(client, "/versioned");
  await value.set(1);
  const stale = optionsWith("version", 99);
  await expect(client.set(value.path, "2", stale)).rejects.toMatchObject({ code: "BAD_VERSION" });
  await expect(value.set(2, stale)).rejects.toMatchObject({ code: "BAD_VERSION" });
});

test("reads and locks accept the options of a write, and delete() accepts those of create()", async () => {
  const creating = { timeoutMs: 30_000, acl: openAcl, mode: "ephemeral" } as const;
  const writing = { timeoutMs: 30_000, version: 0 };
  await client.create("/passed-on", "1", creating);
  await client.get("/passed-on", creating);
  await client.exists("/passed-on", writing);
  await new Mutex(client, "/passed-on-lock").run(() => client.set("/passed-on", "2", writing), writing);
  await client.delete("/passed-on", creating);
  expect(await client.exists("/passed-on")).toBeUndefined();
});

test("a lock's callback can pass on options with runTimeoutMs, which acquire() still rejects", async () => {
  const options = { timeoutMs: 30_000, runTimeoutMs: 30_000 };
  const mutex = new Mutex(client, "/timed-lock");
  await mutex.run((lease) => lease.transaction().create("/timed").commit(options), options);
  expect(await client.exists("/timed", options)).toBeDefined();
  await expect(mutex.acquire(options)).rejects.toThrow('has no option "runTimeoutMs"');
});

test("set() rejects an acl that create() has used, and writes nothing", async () => {
  const creating = { timeoutMs: 30_000, acl: openAcl };
  await client.create("/used", "1", creating);
  await expect(client.set("/used", "2", creating)).rejects.toThrow('has no option "acl"');
  expect(await client.exists("/used", creating)).toMatchObject({ version: 0 });
});

const resultCalls: readonly (readonly [
  call: string,
  name: string,
  value: unknown,
  run: (options: never) => unknown,
])[] = [
  ["client.children()", "recursive", true, (options) => client.children(path, options)],
  ["client.children()", "limit", 1, (options) => client.children(path, options)],
  ["client.countDescendants()", "maxDepth", 1, (options) => client.countDescendants(path, options)],
  ["client.get()", "retry", false, (options) => client.get(path, options)],
  ["client.get()", "codec", "json", (options) => client.get(path, options)],
  ["client.setAcl()", "recursive", true, (options) => client.setAcl(path, openAcl, options)],
  ["client.delete()", "maxDepth", 1, (options) => client.delete(path, options)],
  ["counter.get()", "initial", 5, (options) => new AtomicCounter(client, path).get(options)],
  ["mutex.acquire()", "priority", 1, (options) => new Mutex(client, path).acquire(options)],
  ["semaphore.acquire()", "limit", 1, (options) => new Semaphore(client, path, { limit: 2 }).acquire(options)],
  ["queue.put()", "attempts", 3, (options) => new Queue(client, path).put(1, options)],
  ["queue.putMany()", "id", "a", (options) => new Queue(client, path).putMany([1], options)],
  ["client.delete()", "limit", 1, (options) => client.delete(path, options)],
  ["failed.deleteAll()", "limit", 1, (options) => new Queue(client, path).failed.deleteAll(options)],
  ["failed.deleteAll()", "id", "a", (options) => new Queue(client, path).failed.deleteAll(options)],
  ["failed.retryAll()", "delayMs", 1, (options) => new Queue(client, path).failed.retryAll(options)],
  ["value.set()", "path", "a", (options) => new SharedValue(client, path).set(1, options)],
  ["value.edit()", "schema", {}, (options) => new SharedValue(client, path, { initial: 0 }).edit(() => 1, options)],
  ["ConfigCollection.open()", "default", {}, (options) => ConfigCollection.open(client, path, options)],
  ["ConfigCollection.open()", "snapshotFile", "a", (options) => ConfigCollection.open(client, path, options)],
  ["deleteConfig()", "recursive", true, (options) => deleteConfig(client, path, options)],
  ["deleteConfig()", "history", { keep: 2, path: "/b" }, (options) => deleteConfig(client, path, options)],
  ["registry.discover()", "version", "2", (options) => new ServiceRegistry(client).discover("orders", options)],
];

test.each(resultCalls)("%s rejects %s, which would change its result", async (_, name, value, run) => {
  for (const shared of [{}, { timeoutMs: 30_000 }]) {
    const calling = async (): Promise<unknown> => run({ ...shared, [name]: value } as never);
    const message = expect.stringContaining(`has no option "${name}"`);
    await expect(calling()).rejects.toMatchObject({ code: "INVALID_ARGUMENT", message });
  }
  expect(await client.exists(path)).toBeUndefined();
});

test("calls whose result recursive and parents do not change ignore them", async () => {
  const creating = { timeoutMs: 30_000, parents: true };
  const deleting = { timeoutMs: 30_000, recursive: true };
  await client.create("/harmless/child", "1", creating);
  await client.set("/harmless/child", "2", creating);
  expect(await client.children("/harmless", creating)).toEqual(["child"]);
  await client.delete("/harmless", deleting);
  expect(await client.exists("/harmless", deleting)).toBeUndefined();
});

test("a job can pass the options of its queue's run() on, and progress() ignores an acl", async () => {
  const options = { timeoutMs: 30_000, concurrency: 2, itemTimeoutMs: 30_000 };
  const queue = new Queue(client, "/forwarded");
  await queue.put(1, options);
  const creating = { timeoutMs: 30_000, acl: openAcl };
  await queue.progress(creating);
  expect(await queue.size(options)).toBe(1);
});

test("set() accepts a fetch Request as its options, although that has a mode property", async () => {
  await client.create("/request");
  const stat = await client.set("/request", "1", new Request("http://localhost/"));
  expect(stat.version).toBe(1);
});

test("sync() and countDown() use the inherited signal of an AbortController", async () => {
  const controller = new AbortController();
  controller.abort();
  await expect(client.sync("/", controller)).rejects.toMatchObject({ code: "ABORTED" });
  const latch = new CountDownLatch(client, path, { count: 1 });
  await expect(latch.countDown(controller)).rejects.toMatchObject({ code: "ABORTED" });
});

test.each([{ closeOnExit: true }, { minDurationMs: 5 }, { concurrency: 2 }, { lockDelayMs: 5 }])(
  "the client's own operations ignore %o in shared options",
  async (other) => {
    await client.create("/shared-options", "", { ...other, timeoutMs: 60_000 });
    expect(await client.exists("/shared-options", { ...other, timeoutMs: 60_000 })).toBeDefined();
    await client.delete("/shared-options", { ...other, timeoutMs: 60_000 });
  },
);

test.each([{ lockDelayMs: 5 }, { reentrant: true }, { onSuspended: "abort" }, { minDurationMs: 5 }])(
  "acquire() rejects the misplaced option %o",
  async (misplaced) => {
    const acquiring = new Mutex(client, path).acquire({ ...misplaced, timeoutMs: 60_000 });
    await expect(acquiring).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  },
);

test("config.set() rejects the option key, and keeps the other keys", async () => {
  await using config = await ConfigWatcher.open(client, "/with-keys", { default: {} });
  await config.set({ a: 1, b: 2 });
  const options = { timeoutMs: 60_000, key: "a" };
  await expect(config.set(5, options)).rejects.toThrow('set has no option "key"');
  expect(config.value).toEqual({ a: 1, b: 2 });
});
