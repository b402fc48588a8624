import { describe, expect, test } from "vitest";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigWatcher } from "../../src/index.ts";

describe.each(["json", "yaml", "toml", "properties"] as const)("with the codec %s", (codec) => {
  test("open() accepts an empty object as the default", async () => {
    await using config = await ConfigWatcher.open(await (await zookeeperForTest()).open(), "/c", {
      codec,
      default: {},
    });
    expect(config.version).toMatchObject({ value: {}, source: "default" });
    expect((await config.edit(() => ({ a: "1" }))).value).toEqual({ a: "1" });
  });

  test("edit() deletes the last key, and adds a key afterwards", async () => {
    const client = await (await zookeeperForTest()).open();
    await using config = await ConfigWatcher.open(client, "/c", { codec, default: { a: "default" } });
    await config.set({ a: "1" });
    expect((await config.edit((draft) => void Reflect.deleteProperty(Object(draft), "a"))).value).toEqual({});
    expect((await config.edit((draft) => void Reflect.set(Object(draft), "b", "2"))).value).toEqual({ b: "2" });
  });

  test("set() stores an empty object, while an empty znode means the default", async () => {
    const client = await (await zookeeperForTest()).open();
    await client.create("/c", "");
    await using config = await ConfigWatcher.open(client, "/c", { codec, default: { a: "1" } });
    expect(config.value).toEqual({ a: "1" });
    await config.set({});
    expect(config.value).toEqual({});
  });
});
