import { runInNewContext } from "node:vm";
import { ConfigWatcher } from "@quorate/config";
import { type Client, connect } from "@quorate/core";
import { DecodedSize } from "@quorate/core/internal";
import { SharedValue } from "@quorate/sync";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, beforeEach, expect, test } from "vitest";
import { z } from "zod";

/**
 * Jest runs modules in a `vm` context, so values from Node.js' own modules and from `structuredClone()` are foreign to
 * Quorate, as these are.
 */
const foreign = (source: string): never => runInNewContext(`(${source})`) as never;

let server: EmbeddedServer;
let client: Client;

beforeEach(async () => {
  server = await EmbeddedServer.start();
  client = await connect(server.connectString);
});

afterEach(async () => {
  await client.close();
  await server.close();
});

const stored = async (path: string): Promise<string> => Buffer.from((await client.get(path)).data ?? []).toString();
const bytes = (): Uint8Array => foreign("new Uint8Array([104, 105])");

test("create() and addAuth() accept bytes from another realm", async () => {
  await client.create("/a", bytes());
  expect(await stored("/a")).toBe("hi");
  await client.addAuth({ scheme: "digest", credential: foreign("new Uint8Array([97, 58, 98])") });
  expect(await client.whoAmI()).toContainEqual({ authScheme: "digest", user: "a" });
});

test("codecs accept and return bytes from another realm", async () => {
  await new SharedValue(client, "/bytes", { codec: "bytes" }).set(bytes());
  await new SharedValue(client, "/custom", { codec: { encode: bytes, decode: () => 1 } }).set(1);
  expect([await stored("/bytes"), await stored("/custom")]).toEqual(["hi", "hi"]);
});

test("ConfigWatcher.edit() keeps comments if the new value is from another realm", async () => {
  await client.create("/config", "pool:\n  # per process\n  size: 1\nunknown: true\n");
  const schema = z.object({ pool: z.object({ size: z.number() }) });
  await using config = await ConfigWatcher.open(client, "/config", { codec: "yaml", schema });
  await config.edit(() => foreign("{ pool: { size: 2 }, unknown: true }"));
  expect(await stored("/config")).toBe("pool:\n  # per process\n  size: 2\nunknown: true\n");
});

test("ConfigWatcher freezes and copies values from another realm, and does not write an equal one", async () => {
  const source = "{ pool: { sizes: [1] }, hosts: new Map([[1, 2]]), tags: new Set([1]), key: new Uint8Array(1) }";
  type Value = { pool: object; hosts: Map<number, number>; tags: Set<number>; key: Uint8Array };
  await client.create("/config", "a");
  const codec = { decode: (): Value => foreign(source), encode: () => "b" };
  await using config = await ConfigWatcher.open(client, "/config", { codec });
  const value = config.value as Value;
  expect(Object.isFrozen(value.pool)).toBe(true);
  value.hosts.clear();
  value.tags.clear();
  value.key.fill(9);
  expect(config.value).toMatchObject({ hosts: new Map([[1, 2]]), tags: new Set([1]), key: new Uint8Array(1) });
  await config.edit(() => {});
  await config.edit(() => foreign(source));
  expect(await stored("/config")).toBe("a");
});

test("DecodedSize counts a value from another realm like a local one", () => {
  const sizeOf = (value: unknown): number => {
    const size = new DecodedSize();
    size.addValue(value);
    return size.bytes;
  };
  const make = (item = { a: 1 }): unknown => [item, item, new Map([[1, "text"]]), new Set(["text"])];
  expect(sizeOf(foreign(`(${String(make)})()`))).toBe(sizeOf(make()));
});

test("a schema's message that quotes a Map from another realm is withheld", async () => {
  const codec = { encode: () => "a", decode: () => foreign('new Map([["key", "hunter2"]])') };
  const schema = {
    "~standard": { version: 1, vendor: "test", validate: () => ({ issues: [{ message: "hunter2" }] }) },
  };
  const value = new SharedValue<unknown>(client, "/value", { codec, schema: schema as never });
  await expect(value.set(1)).rejects.toThrow("the schema's message is withheld");
});
