/** A getter that reads the deadline gives up a session that an unread response would have saved. Only those that say so may. */

import { ConfigCollection, ConfigTree, ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { EphemeralNode, Group } from "@quorate/liveness";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { DubboRegistry } from "@quorate/registry/dubbo";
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
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { type AnyLease } from "../support/any-lease.ts";
import { sleep } from "../support/sleep.ts";
import { injectStall } from "./support/stall.ts";

/** Starts a loop, and resolves with the recipe and the lease of its first callback, which never ends. */
function running<Recipe>(
  recipe: Recipe,
  run: (recipe: Recipe, callback: (lease: object) => Promise<never>) => Promise<unknown>,
): Promise<Record<string, object>> {
  return new Promise((resolve) => {
    const callback = (lease: object): Promise<never> => new Promise(() => resolve({ recipe: recipe as object, lease }));
    run(recipe, callback).catch(() => {});
  });
}

const locked = async (recipe: { acquire(): Promise<AnyLease> }) => ({ recipe, lease: await recipe.acquire() });
const instance = { address: "192.0.2.1", port: 80 };

/** Each recipe in use, with the objects that it returns. */
const recipes: Record<string, (client: Client) => Promise<Record<string, object>>> = {
  Client: async (client) => ({
    client,
    session: client.session,
    cache: await client.cache("/"),
    watch: client.watch("/"),
  }),
  Mutex: (client) => locked(new Mutex(client, "/a")),
  "a reentrant Mutex with hand-offs": (client) =>
    running(new Mutex(client, "/a", { reentrant: true, handOffs: 2 }), (mutex, callback) =>
      mutex.run(callback, { runTimeoutMs: 60_000 }),
    ),
  ReadWriteLock: (client) => locked(new ReadWriteLock(client, "/a").write),
  Semaphore: (client) => locked(new Semaphore(client, "/a", { limit: 1 })),
  MultiLock: (client) => locked(new MultiLock(client, ["/a", "/b"])),
  LeaderLatch: (client) => running(new LeaderLatch(client, "/a"), (latch, callback) => latch.run(callback)),
  Shards: (client) => running(new Shards(client, "/a", { count: 1 }), (shards, callback) => shards.run(callback)),
  Schedule: (client) =>
    running(new Schedule(client, "/a", { every: "1s" }), (schedule, callback) => schedule.run(callback)),
  Queue: async (client) => {
    const recipe = new Queue(client, "/a");
    await recipe.put("item");
    return { recipe, lease: await recipe.take() };
  },
  DoubleBarrier: async (client) => {
    const recipe = new DoubleBarrier(client, "/a", { members: 1 });
    return { recipe, lease: await recipe.enter() };
  },
  WorkerId: async (client) => ({ lease: await WorkerId.acquire(client, "/a", { count: 1 }) }),
  "recipes without a lease": async (client) => ({
    counter: new AtomicCounter(client, "/a"),
    barrier: new Barrier(client, "/a"),
    latch: new CountDownLatch(client, "/a", { count: 1 }),
    ids: new IdGenerator(client, "/a"),
    value: new SharedValue(client, "/a"),
  }),
  ConfigWatcher: async (client) => ({ config: await ConfigWatcher.open(client, "/a", { default: 1 }) }),
  ConfigTree: async (client) => ({ config: await ConfigTree.open(client, "/a", { default: {} }) }),
  ConfigCollection: async (client) => ({ config: await ConfigCollection.open(client, "/a") }),
  EphemeralNode: async (client) => ({ node: await EphemeralNode.keep(client, "/a") }),
  Group: async (client) => {
    const recipe = new Group(client, "/a");
    return { recipe, node: await recipe.join("member") };
  },
  ServiceRegistry: async (client) => {
    const recipe = new ServiceRegistry(client);
    const node = await recipe.register({ name: "orders", ...instance });
    return { recipe, node, service: await recipe.discover("orders"), names: await recipe.services() };
  },
  DubboRegistry: async (client) => {
    const recipe = new DubboRegistry(client);
    const node = await recipe.register({ name: "org.example.Orders", application: "orders", ...instance });
    return { recipe, node, service: await recipe.discover("org.example.Orders") };
  },
};

/** The list in "After a freeze" of packages/core/src/session/README.md. */
const mayGiveUp =
  /^(client\.state|session\.(connected|validUntil)|lease\.validUntil|recipe\.(isLeader|owned)|node\.(state|isPresent))$/;

/** The classes of some leases have these, but their public interfaces do not. */
const internal = new Set(["isHeld", "isOver", "mustStop"]);

function gettersOf(object: object): string[] {
  const names = new Set<string>();
  for (
    let owner: unknown = object;
    owner !== Object.prototype && owner !== null;
    owner = Object.getPrototypeOf(owner)
  ) {
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(owner)))
      if (get && !internal.has(name)) names.add(name);
  }
  // For a multi-lock, this getter only throws.
  if ("fencingTokens" in object) names.delete("fencingToken");
  return [...names];
}

/** @returns whether the session survives a stall, after which `read` is called immediately */
async function survives(
  open: (typeof recipes)[string],
  read: (objects: Record<string, object>) => void,
): Promise<boolean> {
  let isAlive: boolean | undefined;
  await simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const process = world.process("service", async () => {
      const client = await connect(connectString);
      const { session } = client;
      const objects = await open(client);
      const lease = await new Mutex(client, "/deadline").acquire();
      await sleep(1_000);
      await injectStall({ world, process, client, lease }, { offsetMs: 1, hasRequest: true });
      read(objects);
      await sleep(1_000);
      isAlive = !session.signal.aborted;
    });
    await world.run("30s");
  });
  return isAlive ?? expect.fail("the scenario did not end");
}

test.for(Object.entries(recipes))("only the documented getters of %s give up an overdue session", async ([, open]) => {
  let getters: [string, string][] = [];
  const list = (objects: Record<string, object>): void => {
    getters = Object.entries(objects).flatMap(([label, object]) =>
      gettersOf(object).map((name): [string, string] => [label, name]),
    );
  };
  expect(await survives(open, list)).toBe(true);
  const givingUp: string[] = [];
  for (const [label, name] of getters) {
    const read = (objects: Record<string, object>): void => void Reflect.get(objects[label] as object, name);
    if (!(await survives(open, read))) givingUp.push(`${label}.${name}`);
  }
  expect(givingUp.filter((getter) => !mayGiveUp.test(getter))).toEqual([]);
  if (getters.some(([, name]) => name === "validUntil")) expect(givingUp.join()).toContain("validUntil");
});
