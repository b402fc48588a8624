import { ConfigWatcher } from "@quorate/config";
import type { Client } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Group } from "@quorate/liveness";
import { Mutex, Semaphore } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { AtomicCounter, IdGenerator, SharedValue } from "@quorate/sync";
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
  const { server, open, warnings } = await zookeeperForTest();
  const [holder, writer] = [await open(), await open()];
  await recipe(holder, recipePath);
  await write(writer, "/orders");
  await write(writer, "/orders");
  await holder.close();
  for (let depth = 0; depth < 3; depth++) server.reapContainers();
  const isKept = (await writer.exists("/orders")) !== undefined;
  return { isKept, warnings: warnings.filter((line) => line.includes("container")) };
}

const warning = expect.stringMatching(/^\/orders .*container.*move the value/);

describe.for<[string, Use]>([
  ["a configuration", configure()],
  ["a configuration with a history", configure({ history: 5 })],
  ["a counter", (client, path) => new AtomicCounter(client, path).add(5)],
  ["a shared value", (client, path) => new SharedValue(client, path, { initial: 0 }).set(7)],
  ["an id generator", (client, path) => new IdGenerator(client, path).next()],
  ["a shared limit", (client, path) => new Semaphore(client, "/permits", { limit: { path } }).setLimit(2)],
])("%s", ([, write]) => {
  describe.for(Object.entries(recipes))("and %s", ([, recipe]) => {
    test.for(["/orders", "/orders/inner"])("the first write to /orders warns if the recipe is at %s", async (path) => {
      expect(await writeBeside(recipe, path, write)).toEqual({ isKept: false, warnings: [warning] });
    });

    test("a value stays without a warning if the recipe is its sibling", async () => {
      expect(await writeBeside(recipe, "/orders-inner", write)).toEqual({ isKept: true, warnings: [] });
    });
  });

  test("the first write above a configuration warns, although that child keeps the directory", async () => {
    expect(await writeBeside(configure(), "/orders/inner", write)).toEqual({ isKept: true, warnings: [warning] });
  });

  test("a value stays without a warning at the path of a watched configuration", async () => {
    const watch: Use = (client, path) => ConfigWatcher.open(client, path, { default: {} });
    expect(await writeBeside(watch, "/orders", write)).toEqual({ isKept: true, warnings: [] });
  });

  test("a value stays without a warning in an empty znode that never had children", async () => {
    const create: Use = (client, path) => client.create(path, "");
    expect(await writeBeside(create, "/orders", write)).toEqual({ isKept: true, warnings: [] });
  });
});

test.for(["before", "after"] as const)("a first write warns once if the connection breaks %s it", async (when) => {
  const { server, open, warnings } = await zookeeperForTest();
  const client = await open();
  await new Mutex(client, "/orders/lock").acquire();
  server.failNext({ op: "setData", when });
  await Promise.allSettled([new AtomicCounter(client, "/orders").add(1)]);
  expect(await client.exists("/orders")).toMatchObject({ version: 1 });
  expect(warnings.filter((line) => line.includes("container"))).toEqual([warning]);
});
