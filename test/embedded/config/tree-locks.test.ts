import { ConfigCollection, ConfigTree } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { beforeEach, describe, expect, test } from "vitest";

let client: Client;

beforeEach(async () => {
  const server = await EmbeddedServer.start();
  client = await connect(server.connectString);
  await client.create("/c/size", "8", { parents: true });
  return async () => {
    await client.close();
    await server.close();
  };
});

const id = "0123456789abcdef".repeat(2);
const locks: Readonly<Record<string, (path: string) => Promise<unknown>>> = {
  "a mutex": (path) => new Mutex(client, path).acquire(),
  "a multi-lock": (path) => new MultiLock(client, [path]).acquire(),
  "a read lock": (path) => new ReadWriteLock(client, path).read.acquire(),
  "a write lock": (path) => new ReadWriteLock(client, path).write.acquire(),
  "a downgraded lock": async (path) => (await new ReadWriteLock(client, path).write.acquire()).downgrade(),
  "kazoo's lock": (path) => client.create(`${path}/${id}__lock__0000000001`, "host"),
  "an election": (path) => client.create(`${path}/_c_${id}-p5-latch-0000000001`, "host"),
};

describe.each([false, true])("ConfigTree with springCloud: %s", (springCloud) => {
  test.each(Object.entries(locks))("skips the contenders of %s", async (_, lock) => {
    for (const path of ["/c", "/c/size"]) await lock(path);
    await using tree = await ConfigTree.open(client, "/c", { springCloud });
    expect(tree.value).toEqual({ size: springCloud ? "8" : 8 });
  });
});

test.each(Object.entries(locks))("ConfigCollection skips the contenders of %s", async (_, lock) => {
  await lock("/c");
  await using collection = await ConfigCollection.open(client, "/c");
  expect([[...collection], collection.invalid.size]).toEqual([[["size", 8]], 0]);
});

test("ConfigTree skips a semaphore's permits, but not a setting with a similar name", async () => {
  await new Semaphore(client, "/c", { limit: 1 }).acquire();
  await client.create("/c/lease-1700000000", "1");
  await using tree = await ConfigTree.open(client, "/c");
  expect(tree.value).toEqual({ size: 8, "lease-1700000000": 1 });
});
