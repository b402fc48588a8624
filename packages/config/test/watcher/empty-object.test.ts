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
    expect((await config.update(() => ({ a: "1" }))).value).toEqual({ a: "1" });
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
