import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { AtomicCounter, Barrier, DoubleBarrier, IdGenerator, Queue, SharedValue } from "@quorate/sync";
import { describe, expect, test } from "vitest";
import { zookeeperForTest } from "../support/zookeeper.ts";

type Use = (client: Client, path: string) => Promise<unknown>;

function configure(options: { readonly history?: number } = {}): Use {
  return async (client, path) => {
    await using config = await ConfigWatcher.open(client, path, { default: { pool: 1 }, ...options });
    await config.set({ pool: 8 });
  };
}

/** Each recipe holds its znodes until its client closes. */
const recipes: Record<string, Use> = {
  "a lock": (client, path) => new Mutex(client, path).acquire(),
  "a latch": (client, path) => new LeaderLatch(client, path).terms()[Symbol.asyncIterator]().next(),
  "a group": (client, path) => new Group(client, path).join("anna"),
  "a registry": (client, basePath) =>
    new ServiceRegistry(client, { basePath }).register({ name: "api", address: "127.0.0.1", port: 1 }),
};

/** Writes twice to /orders while the recipe is in use. Then the recipe stops, and the server reaps its containers. */
async function writeBeside(recipe: Use, recipePath: string, write: Use) {
  const { server, open } = await zookeeperForTest();
  const [holder, writer] = [await open(), await open()];
  await recipe(holder, recipePath);
  const errors: unknown[] = [];
  for (let count = 0; count < 2; count++) await write(writer, "/orders").catch((error: unknown) => errors.push(error));
  const isWritten = ((await writer.exists("/orders"))?.dataLength ?? 0) > 0;
  await holder.close();
  for (let depth = 0; depth < 3; depth++) server.reapContainers();
  const isKept = (await writer.exists("/orders")) !== undefined;
  return { isWritten, isKept, errors };
}

const error = { code: "INVALID_ARGUMENT", message: expect.stringMatching(/^\/orders .*container.*a path of its own/) };
const rejected = { isWritten: false, isKept: false, errors: [error, error] };
const kept = { isWritten: true, isKept: true, errors: [] };

describe.for<[string, Use]>([
  ["a configuration", configure()],
  ["a configuration with a history", configure({ history: 5 })],
  ["a counter", (client, path) => new AtomicCounter(client, path).add(5)],
  ["a shared value", (client, path) => new SharedValue(client, path, { initial: 0 }).set(7)],
  ["an id generator", (client, path) => new IdGenerator(client, path).next()],
  ["a shared limit", (client, path) => new Semaphore(client, "/permits", { limit: { path } }).setLimit(2)],
])("%s", ([, write]) => {
  describe.for(Object.entries(recipes))("and %s", ([, recipe]) => {
    test.for(["/orders", "/orders/inner"])("a write to /orders rejects if the recipe is at %s", async (path) => {
      expect(await writeBeside(recipe, path, write)).toMatchObject(rejected);
    });

    test("a value stays if the recipe is its sibling", async () => {
      expect(await writeBeside(recipe, "/orders-inner", write)).toEqual(kept);
    });
  });

  test.for(["/orders/inner", "/orders/deep/inner"])("a value stays above a configuration at %s", async (path) => {
    expect(await writeBeside(configure(), path, write)).toEqual(kept);
  });

  test("a value stays at the path of a watched configuration", async () => {
    const watch: Use = (client, path) => ConfigWatcher.open(client, path, { default: {} });
    expect(await writeBeside(watch, "/orders", write)).toEqual(kept);
  });

  test("a write rejects above a lock that has been released", async () => {
    const lock: Use = (client, path) => new Mutex(client, path).run(() => {});
    expect(await writeBeside(lock, "/orders/lock", write)).toMatchObject(rejected);
  });

  test.for<[string, Use]>([
    ["a barrier that is set", (client, path) => new Barrier(client, path).set()],
    ["a double barrier during a round", (client, path) => new DoubleBarrier(client, path, { members: 1 }).enter()],
    ["a lock with a delay", (client, path) => new Mutex(client, path, { lockDelayMs: 1_000 }).acquire()],
  ])("a write rejects above %s", async ([, recipe]) => {
    expect(await writeBeside(recipe, "/orders/inner", write)).toMatchObject({
      isWritten: false,
      errors: [error, error],
    });
  });

  test.for([
    ["/orders/ready", "true"],
    ["/orders/inner", '{"recipe":"lasagne"}'],
  ] as const)("a value stays above %s with the data %s", async ([path, data]) => {
    const create: Use = (client) => client.create(path, data, { parents: true });
    expect(await writeBeside(create, path, write)).toEqual(kept);
  });

  test("a value stays in an empty znode that never had children", async () => {
    const create: Use = (client, path) => client.create(path, "");
    expect(await writeBeside(create, "/orders", write)).toEqual(kept);
  });
});

test("a counter above a lock counts if its znode was created with data", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/orders", new Uint8Array(8));
  await new Mutex(client, "/orders/lock").acquire();
  expect(await new AtomicCounter(client, "/orders").increment()).toMatchObject({ after: 1n });
});

test.for(["before", "after"])("proclaim() rejects if a value was stored %s the term's first call", async (when) => {
  const client = await (await zookeeperForTest()).open();
  await new LeaderLatch(client, "/orders").run(async (term) => {
    if (when === "after") await term.proclaim("first");
    await client.set("/orders", '{"pool":8}');
    await expect(term.proclaim("address")).rejects.toMatchObject({
      code: "INVALID_ARGUMENT",
      message: expect.stringContaining("a path of its own"),
    });
    expect(Buffer.from((await client.get("/orders")).data ?? []).toString()).toBe('{"pool":8}');
    await client.set("/orders", "");
    await term.proclaim("address");
  });
});

test.for(["/orders", "/orders/queue"])("a counter at /orders rejects if a queue at %s has an item", async (path) => {
  const client = await (await zookeeperForTest()).open();
  await new Queue(client, path).put(1);
  await expect(new AtomicCounter(client, "/orders").increment()).rejects.toMatchObject(error);
  expect((await client.exists("/orders"))?.version).toBe(0);
});

test("a value does not replace a proclamation", async () => {
  const client = await (await zookeeperForTest()).open();
  await new LeaderLatch(client, "/orders").run(async (term) => {
    await term.proclaim("address");
    await expect(new SharedValue(client, "/orders").set(7)).rejects.toMatchObject(error);
    await expect(new Semaphore(client, "/permits", { limit: { path: "/orders" } }).setLimit(2)).rejects.toMatchObject(
      error,
    );
    expect((await client.exists("/orders"))?.version).toBe(1);
  });
});
