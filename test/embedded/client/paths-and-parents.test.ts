import { expect, test } from "vitest";
import { zookeeperForTest } from "../../support/zookeeper.ts";

test("create() says that the parent is missing, also in a transaction, and get() does not", async () => {
  const client = await (await zookeeperForTest()).open();
  const message = "create /a/b: no such znode: its parent does not exist";
  await expect(client.create("/a/b")).rejects.toThrow(message);
  await expect(client.transaction().create("/a/b").commit()).rejects.toThrow(message);
  await expect(client.get("/a/b")).rejects.toThrow("get /a/b: no such znode (-101)");
});

test.each(["/", "/app"])("get() and children() of a cache of %s accept relative paths", async (path) => {
  const client = await (await zookeeperForTest()).open();
  const created = await client.create(path === "/" ? "/a/b" : "/app/a/b", "x", { parents: true });
  await using cache = await client.cache(path);
  expect(cache.children("a")).toEqual(["b"]);
  expect(cache.get("a/b")?.stat).toEqual(created.stat);
  expect(cache.get("a/b")).toBe(cache.get(created.path));
  expect([cache.get("b"), cache.get("/b")]).toEqual([undefined, undefined]);
});
