import { inspect } from "node:util";
import { ConfigCollection, ConfigTree, ConfigWatcher, deleteConfig } from "@quorate/config";
import { type Client, connect, digestAcl } from "@quorate/core";
import { batched } from "@quorate/core/internal";
import { createInspector } from "@quorate/inspector";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { createDispatcher } from "@quorate/registry/undici";
import { runCoordinator, Schedule } from "@quorate/schedule";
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
import { pino } from "pino";
import { expect, test } from "vitest";
import { failureOf } from "../support/failures.ts";

const auth = { scheme: "digest", username: "orders", password: "made-up-password" } as const;
const entry = digestAcl(auth.username, auth.password);
const hash = entry.id.id.slice("orders:".length);
const acl = [entry];
const path = "/a";
const instance = { address: "127.0.0.1", port: 8080, acl };

const everything = { depth: null, maxArrayLength: null, maxStringLength: null };
const formats: Readonly<Record<string, (value: unknown) => string>> = {
  inspect: (value) => inspect(value, everything),
  // As `console.log("%o")` does.
  showHidden: (value) => inspect(value, { ...everything, showHidden: true }),
  json(value) {
    // JSON has neither cycles nor bigints.
    const seen = new Set<unknown>();
    return JSON.stringify({ value }, (_, item: unknown) => {
      if (seen.has(item)) return undefined;
      seen.add(item);
      return typeof item === "bigint" ? String(item) : item;
    });
  },
  pino(value) {
    const lines: string[] = [];
    pino({ depthLimit: 100 }, { write: (line) => void lines.push(line) }).info({ value, err: value });
    return lines.join("");
  },
};

const formatsShowing = (secret: string, value: unknown): string[] =>
  Object.entries(formats).flatMap(([name, format]) => (format(value).includes(secret) ? name : []));

/** Checks an object in its current state, and returns it. */
function log<T>(value: T): T {
  expect(formatsShowing(hash, value)).toEqual([]);
  expect(formatsShowing(auth.password, value)).toEqual([]);
  return value;
}

/** Checks a recipe before and after a call, and the call's result. */
async function use<Recipe, Result>(recipe: Recipe, call: (recipe: Recipe) => Result): Promise<Awaited<Result>> {
  const result = await call(log(recipe));
  log([recipe, result]);
  return result;
}

/** Checks a running recipe, and the arguments of its first callback. */
async function run(recipe: {
  run(callback: (...args: unknown[]) => void, options: { signal: AbortSignal }): Promise<unknown>;
}): Promise<void> {
  const stop = new AbortController();
  let shown: string[] | undefined;
  const callback = (...args: unknown[]): void => {
    shown = formatsShowing(hash, [recipe, args]);
    stop.abort();
  };
  await recipe.run(callback, { signal: stop.signal }).catch(log);
  expect(shown).toEqual([]);
}

const objects: Readonly<Record<string, (client: Client) => unknown>> = {
  "a client": (client) => client,
  "a session": (client) => [client.session, batched(client.session)],
  "a transaction": (client) => use(client.transaction().create(path, "", { acl }), (it) => it.commit()),
  "an error": (client) => failureOf(() => client.transaction().create("/no/parent", "", { acl }).commit()),
  "a watch": (client) => client.watch(path),
  "a cache": (client) => client.cache(path),
  "a Mutex or its lease": (client) => use(new Mutex(client, path), (it) => it.acquire()),
  "a reentrant Mutex": (client) => run(new Mutex(client, path, { reentrant: true })),
  "a fenced transaction": (client) =>
    new Mutex(client, path).run((lease) => use(lease.transaction().create("/b", "", { acl }), (it) => it.commit())),
  "a MultiLock or its lease": (client) => use(new MultiLock(client, [path, "/b"]), (it) => it.acquire()),
  "a ReadWriteLock or its lease": (client) => use(new ReadWriteLock(client, path), (it) => it.read.acquire()),
  "a Semaphore or its lease": (client) => use(new Semaphore(client, path, { limit: 2 }), (it) => it.acquire()),
  "a LeaderLatch or its term": (client) => run(new LeaderLatch(client, path)),
  "Shards or a shard": (client) => run(new Shards(client, path, { count: 1 })),
  "a Schedule or its run": (client) => run(new Schedule(client, path, { every: "1s" })),
  "a run coordinator": (client) => runCoordinator(client, path),
  "an EphemeralNode": (client) => EphemeralNode.keep(client, path, null, { acl }),
  "a Group or its member": (client) => use(new Group(client, path), (it) => it.join("me", null, { acl })),
  "a view of liveness": (client) => [watchAlive(client, path), new Group(client, path).watch()],
  "a ConfigWatcher or its history": async (client) => {
    const config = await ConfigWatcher.open(client, path, { default: {}, history: { keep: 2 }, acl });
    return use(config, async (it) => [await it.set({ a: 1 }), await it.history(), it.watch()]);
  },
  "a ConfigTree": async (client) => ConfigTree.open(client, (await client.create(path, "{}")).path),
  "a ConfigCollection": async (client) => {
    await client.transaction().create(path).create(`${path}/valid`, "{}").create(`${path}/invalid`, "{").commit();
    return use(await ConfigCollection.open(client, path), (it) => [[...it], it.invalid]);
  },
  "an error of deleteConfig()": async (client) => {
    await client.create(path, "{}");
    return failureOf(() => deleteConfig(client, path, { version: { version: 1, mzxid: 1n } }));
  },
  "a ServiceRegistry, its registration or its views": (client) =>
    use(new ServiceRegistry(client), async (it) => [
      await it.register({ name: "orders", ...instance }),
      await it.discover("orders"),
      await it.services(),
    ]),
  "a DubboRegistry, its registration or its view": (client) =>
    use(new DubboRegistry(client), async (it) => [
      await it.register({ name: "a.Orders", application: "orders", ...instance }),
      await it.discover("a.Orders"),
    ]),
  "a dispatcher": (client) => createDispatcher(new ServiceRegistry(client)),
  "an inspector": (client) => createInspector(client),
  "an AtomicCounter": (client) => use(new AtomicCounter(client, path, { acl }), (it) => it.increment()),
  "a Barrier": (client) => use(new Barrier(client, path), (it) => it.set()),
  "a CountDownLatch": (client) => use(new CountDownLatch(client, path, { count: 2, acl }), (it) => it.countDown()),
  "a DoubleBarrier or its lease": (client) => use(new DoubleBarrier(client, path, { members: 1 }), (it) => it.enter()),
  "an IdGenerator": (client) => use(new IdGenerator(client, path, { acl }), (it) => it.next()),
  "a WorkerId": (client) => WorkerId.acquire(client, path),
  "a SharedValue": (client) => use(new SharedValue(client, path, { acl }), (it) => it.set(1)),
  "a Queue, its item or the item's effects": async (client) => {
    const queue = new Queue(client, path, { acl });
    await queue.putMany([1, 2]);
    const item = await use(queue, (it) => it.take());
    await item.ack({ with: (effects) => log(effects.create("/b", "", { acl })) });
    await run(queue);
  },
};

test.for(Object.entries(objects))("logging %s shows no password hash", async ([, make]) => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { auth, acl, logger: false });
  log(await make(client));
});

test("a client and its session apply their default ACL, and getAcl() returns its hashes", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString, { auth, acl });
  for (const operations of [client, client.session, batched(client.session)]) {
    expect(Reflect.get(operations, "defaultAcl")).toEqual(acl);
    const created = await operations.create(path, "", { mode: "persistent-sequential" });
    expect(formatsShowing(hash, await client.getAcl(created.path))).toEqual(Object.keys(formats));
  }
});
