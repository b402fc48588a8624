import { ConfigCollection, ConfigTree, ConfigWatcher, deleteConfig } from "@quorate/config";
import type { Client } from "@quorate/core";
import { createInspector } from "@quorate/inspector";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group, watchAlive } from "@quorate/liveness";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
import { createDispatcher } from "@quorate/registry/undici";
import { Schedule } from "@quorate/schedule";
import { Shards, watchOwnership } from "@quorate/shards";
import { Barrier, CountDownLatch, DoubleBarrier, IdGenerator, Queue, SharedValue, WorkerId } from "@quorate/sync";
import { request } from "undici";
import { onTestFinished } from "vitest";
import { type LockOfAnyKind } from "../../support/any-lease.ts";

export interface Context {
  readonly client: Client;
  /** A second client, which stays open. */
  readonly other: Client;
  readonly options: { readonly signal: AbortSignal };
  /** A callback or loop body that runs until after the abort or close, and then returns. */
  readonly work: (lease: { readonly signal: AbortSignal }) => Promise<void>;
  /** Stops the server, for calls that wait only for a connection. */
  readonly disconnect: () => Promise<void>;
}

/** Prepares a call, and returns a function that starts it. The call must still be pending when the server is idle. */
export type Call = (context: Context) => Promise<Start> | Start;
type Start = () => Promise<unknown> | AsyncIterable<unknown>;

const path = "/subject";

/** The result of a loop that ended without an error. */
export const loopEnded: unique symbol = Symbol("loop ended");

export async function loop<T>(items: AsyncIterable<T>, body: (item: T) => Promise<void>): Promise<symbol> {
  for await (const item of items) await body(item);
  return loopEnded;
}

const disconnected =
  (start: (context: Context) => ReturnType<Start>): Call =>
  async (context) => {
    await context.disconnect();
    return () => start(context);
  };

type Acquirable = Pick<LockOfAnyKind, "acquire" | "run">;

/** Each kind of lock, with the lock that excludes it. */
const locks: readonly (readonly [lock: (client: Client) => Acquirable, blocker?: (client: Client) => Acquirable])[] = [
  [(client) => new Mutex(client, path)],
  [(client) => new Mutex(client, path, { handOffs: 4 })],
  [(client) => new ReadWriteLock(client, path).write],
  [(client) => new ReadWriteLock(client, path).read, (client) => new ReadWriteLock(client, path).write],
  [(client) => new Semaphore(client, path, { limit: 1 })],
  [(client) => new MultiLock(client, [`${path}/a`, `${path}/b`])],
];

const blocked = (start: (lock: Acquirable, context: Context) => Promise<unknown>): Call[] =>
  locks.map(([lock, blocker = lock]) => async (context) => {
    await blocker(context.other).acquire();
    return () => start(lock(context.client), context);
  });

const follower =
  (start: (latch: LeaderLatch, context: Context) => ReturnType<Start>): Call =>
  async (context) => {
    await new LeaderLatch(context.other, path).terms().next();
    return () => start(new LeaderLatch(context.client, path), context);
  };

const full =
  (start: (queue: Queue, context: Context) => Promise<unknown>): Call =>
  async (context) => {
    const queue = new Queue(context.client, path, { maxItems: 1 });
    await queue.put(1);
    return () => start(queue, context);
  };

/** A call on an object that `open` resolves with. */
const on =
  <T>(open: (client: Client) => Promise<T> | T, start: (subject: T, context: Context) => ReturnType<Start>): Call =>
  async (context) => {
    const subject = await open(context.client);
    return () => start(subject, context);
  };

const queue = (client: Client): Queue => new Queue(client, path);
const shards = (client: Client): Shards => new Shards(client, path, { count: 1 });
const discover = (client: Client) => new ServiceRegistry(client).discover("orders");
const instance = { name: "orders", address: "127.0.0.1", port: 8080 };

/** By the call's name, followed by the condition of its row in packages/core/src/shutdown/README.md. */
export const calls: Readonly<Record<string, Call | readonly Call[]>> = {
  "client.whenConnected()": disconnected(({ client, options }) => client.whenConnected(options)),
  "client.get()": disconnected(({ client, options }) => client.get(path, options)),
  "client.cache()": disconnected(({ client, options }) => client.cache(path, options)),
  "client.states()":
    ({ client, options }) =>
    () =>
      client.states(options),
  "client.watch()":
    ({ client, options }) =>
    () =>
      client.watch(path, options),
  "cache.changes()": on(
    (client) => client.cache(path),
    (cache, { options }) => cache.changes(options),
  ),

  "lock.acquire()": blocked((lock, { options }) => lock.acquire(options)),
  "lock.tryAcquire()": disconnected(({ client, options }) => new Mutex(client, path).tryAcquire(options)),
  "lock.run(), waiting": blocked((lock, { work, options }) => lock.run(work, options)),
  "lock.run(), in the callback": locks.map(([lock]) =>
    on(lock, (subject, { work, options }) => subject.run(work, options)),
  ),
  "mutex.observe()": on(
    (client) => new Mutex(client, path),
    (mutex, { options }) => mutex.observe(options),
  ),

  "leaderLatch.run(), waiting": follower((latch, { work, options }) => latch.run(work, options)),
  "leaderLatch.run(), in the callback":
    ({ client, work, options }) =>
    () =>
      new LeaderLatch(client, path).run(work, options),
  "leaderLatch.terms(), waiting": follower((latch, { options }) => latch.terms(options)),
  "leaderLatch.terms(), in the loop body":
    ({ client, work, options }) =>
    () =>
      loop(new LeaderLatch(client, path).terms(options), work),
  "leaderLatch.observe()": follower((latch, { options }) => latch.observe(options)),

  "shards.run(), waiting": async ({ client, other, work, options }) => {
    // The run rejects when the test closes the other client.
    await new Promise(
      (resolve) =>
        void shards(other)
          .run(resolve)
          .catch(() => {}),
    );
    return () => shards(client).run(work, options);
  },
  "shards.run(), in the callback": on(shards, (subject, { work, options }) => subject.run(work, options)),
  "shards.watch()": on(shards, (subject, { options }) => subject.watch(options)),
  "watchOwnership()":
    ({ client, options }) =>
    () =>
      watchOwnership(client, path, options),

  "schedule.run(), waiting":
    ({ client, work, options }) =>
    () =>
      new Schedule(client, path, { cron: "0 0 29 2 *" }).run(work, options),
  "schedule.run(), in the callback":
    ({ client, work, options }) =>
    () =>
      new Schedule(client, path, { every: "100ms" }).run(work, options),

  "queue.put()": full((subject, { options }) => subject.put(2, options)),
  "queue.putMany()": full((subject, { options }) => subject.putMany([2], options)),
  "queue.take()": on(queue, (subject, { options }) => subject.take(options)),
  "queue.run(), waiting": on(queue, (subject, { work, options }) => subject.run(work, options)),
  "queue.run(), in the callback": full((subject, { work, options }) => subject.run(work, options)),
  "queue.consume(), waiting": on(queue, (subject, { options }) => subject.consume(options)),
  "queue.consume(), in the loop body": full((subject, { work, options }) => loop(subject.consume(options), work)),
  "WorkerId.acquire()": async ({ client, other, options }) => {
    await WorkerId.acquire(other, path, { count: 1 });
    return () => WorkerId.acquire(client, path, { count: 1, ...options });
  },
  "idGenerator.next()": disconnected(({ client, options }) => new IdGenerator(client, path).next(options)),
  "barrier.wait()": async ({ client, options }) => {
    const barrier = new Barrier(client, path);
    await barrier.set();
    return () => barrier.wait(options);
  },
  "countDownLatch.wait()":
    ({ client, options }) =>
    () =>
      new CountDownLatch(client, path, { count: 1 }).wait(options),
  "doubleBarrier.enter()":
    ({ client, options }) =>
    () =>
      new DoubleBarrier(client, path, { members: 2 }).enter(options),
  "doubleBarrier.leave()": async ({ client, other, options }) => {
    const barrier = new DoubleBarrier(client, path, { members: 2, id: "a" });
    await Promise.all([barrier.enter(), new DoubleBarrier(other, path, { members: 2, id: "b" }).enter()]);
    return () => barrier.leave(options);
  },
  "sharedValue.watch()":
    ({ client, options }) =>
    () =>
      new SharedValue(client, path).watch(options),

  "EphemeralNode.keep()": disconnected(({ client, options }) => EphemeralNode.keep(client, path, null, options)),
  "ephemeralNode.states()": on(
    (client) => EphemeralNode.keep(client, path),
    (node, { options }) => node.states(options),
  ),
  "group.join()": disconnected(({ client, options }) => new Group(client, path).join("a", null, options)),
  "group.watch()":
    ({ client, options }) =>
    () =>
      new Group(client, path).watch(options),
  "watchAlive()":
    ({ client, options }) =>
    () =>
      watchAlive(client, path, options),

  "ConfigWatcher.open()": disconnected(({ client, options }) => ConfigWatcher.open(client, path, options)),
  "ConfigTree.open()": disconnected(({ client, options }) => ConfigTree.open(client, path, options)),
  "ConfigCollection.open()": disconnected(({ client, options }) => ConfigCollection.open(client, path, options)),
  "configCollection.sync()": async ({ client, options, disconnect }) => {
    const collection = await ConfigCollection.open(client, path);
    await disconnect();
    return () => collection.sync(options);
  },
  "deleteConfig()": disconnected(({ client, options }) => deleteConfig(client, path, options)),
  "configWatcher.watch()": on(
    (client) => ConfigWatcher.open(client, path, { default: 1 }),
    (config, { options }) => config.watch(options),
  ),
  "configTree.watch()": on(
    (client) => ConfigTree.open(client, path, { default: {} }),
    (config, { options }) => config.watch(options),
  ),

  "registry.register()": disconnected(({ client, options }) =>
    new ServiceRegistry(client).register({ ...instance, ...options }),
  ),
  "registry.discover()": disconnected(({ client, options }) => new ServiceRegistry(client).discover("orders", options)),
  "registry.services()": disconnected(({ client, options }) => new ServiceRegistry(client).services(options)),
  "registration.states()": on(
    (client) => new ServiceRegistry(client).register(instance),
    (registration, { options }) => registration.states(options),
  ),
  "service.waitFor()": on(discover, (service, { options }) => service.waitFor(options)),
  "service.watch()": on(discover, (service, { options }) => service.watch(options)),
  "serviceNames.watch()": on(
    (client) => new ServiceRegistry(client).services(),
    (names, { options }) => names.watch(options),
  ),
  "dubbo.register()": disconnected(({ client, options }) =>
    new DubboRegistry(client).register({ ...instance, ...options }),
  ),
  "dubbo.discover()": (["interface", "application"] as const).map((by) =>
    disconnected(({ client, options }) => new DubboRegistry(client).discover("orders", { by, ...options })),
  ),
  "dubbo.discoverApplication()": disconnected(({ client, options }) =>
    new DubboRegistry(client).discoverApplication("orders", options),
  ),
  "dubbo.services()": disconnected(({ client, options }) => new DubboRegistry(client).services(options)),
  "dubboRegistration.update()": async ({ client, options, disconnect }) => {
    const registration = await new DubboRegistry(client).register(instance);
    await disconnect();
    return () => registration.update({ weight: 1 }, options);
  },
  "request(), waiting for discovery": disconnected(({ client, options }) => {
    const dispatcher = createDispatcher(new ServiceRegistry(client));
    onTestFinished(() => dispatcher.destroy());
    return request("http://orders.service/", { dispatcher, ...options });
  }),

  "createInspector()": disconnected(({ client, options }) => createInspector(client, options)),
};
