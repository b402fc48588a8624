import { describe, expect, test } from "vitest";
import { ConfigWatcher } from "../../src/index.ts";
import { clientOf, startServer } from "../support/servers.ts";

describe.each(["json", "yaml", "toml", "properties"] as const)("with the codec %s", (codec) => {
  test("open() accepts an empty object as the default", async () => {
    await using config = await ConfigWatcher.open(await clientOf(await startServer()), "/c", { codec, default: {} });
    expect(config.version).toMatchObject({ value: {}, source: "default" });
    expect((await config.update(() => ({ a: "1" }))).value).toEqual({ a: "1" });
  });

  test("set() stores an empty object, while an empty znode means the default", async () => {
    const client = await clientOf(await startServer());
    await client.create("/c", "");
    await using config = await ConfigWatcher.open(client, "/c", { codec, default: { a: "1" } });
    expect(config.value).toEqual({ a: "1" });
    await config.set({});
    expect(config.value).toEqual({});
  });
});
