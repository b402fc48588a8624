import { expect, test } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

const options = { default: { n: 0 }, history: { keep: 5, path: "/settings" } };

test("set() rejects, and writes nothing, if the znode at history.path has other data", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/settings", "s3cret");
  await using config = await ConfigWatcher.open(client, "/orders", options);
  await expect(config.set({ n: 1 })).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: "cannot write the history /settings: that znode has other data; choose another history.path",
  });
  expect((await client.get("/settings")).stat.version).toBe(0);
  expect(await client.exists("/orders")).toBeUndefined();
});

test("set() rejects if the znode at history.path has other data, and children with ten-digit names", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/settings", '{"region":"eu"}');
  await client.create("/settings/", "job", { mode: "persistent-sequential" });
  await using config = await ConfigWatcher.open(client, "/orders", options);
  await expect(config.set({ n: 1 })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("set() starts a history in an empty znode at history.path", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/settings", "");
  await using config = await ConfigWatcher.open(client, "/orders", options);
  await config.set({ n: 1 });
  expect(await config.history()).toMatchObject([{ value: { n: 1 } }]);
});

test.for(["0", null, undefined, 0.5, Number.NaN, {}, { version: 0 }])(
  "rollback(%j) rejects with INVALID_ARGUMENT, and names the types of a version",
  async (version) => {
    const client = await (await zookeeperForTest()).open();
    await using config = await ConfigWatcher.open(client, "/orders", options);
    await config.set({ n: 1 });
    await expect(config.rollback(version as never)).rejects.toMatchObject({
      code: "INVALID_ARGUMENT",
      message: expect.stringContaining("version must be an integer, an mzxid as a bigint, or a version object, got"),
    });
  },
);
