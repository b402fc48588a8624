import { truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import type { Client } from "@quorate/core";
import type { EmbeddedServer } from "@quorate/testing";
import { beforeEach, describe, expect, test } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { type ZooKeeperFixture, zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";
import { changesBetween } from "../../src/tree/changes.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { inputs } from "./inputs.ts";
import { startReader } from "./reader-process.ts";

const path = "/config";
const size = "exceeds the decoded size limit of 33554432 bytes";
const depth = "exceeds the nesting limit of 1000 levels";
const tokens = "exceeds the YAML limit of 300000 tokens";
const { json, yaml, toml, properties } = inputs;

let zookeeper: ZooKeeperFixture;
let server: EmbeddedServer;
let client: Client;

beforeEach(async () => {
  zookeeper = await zookeeperForTest({ listen: true, checkLeaks: false });
  server = zookeeper.server;
  client = await zookeeper.open({ sessionTimeoutMs: 40_000 });
});

describe("a reader with a heap of 256 MB", { timeout: 240_000 }, () => {
  async function reader(kind: "node" | "tree", codec: string, first: string): ReturnType<typeof startReader> {
    await client.create(path, first);
    return startReader(server.connectString, kind, codec, path, join(await temporaryDirectory(), "snapshot"));
  }

  const badWrites: Record<string, () => [good: (n: number) => string, ...[text: string, message: string][]]> = {
    json: () => [
      (n) => `{"ok":${n}}`,
      [json["empty arrays"](5_000_000), size],
      [json["small integer keys"](90_000), size],
      [json.levels(5_000), depth],
      [json.levels(2_000_000), depth],
    ],
    yaml: () => [
      (n) => `ok: ${n}`,
      [yaml["empty arrays"](340_000), tokens],
      [yaml["a quoted string"](16_000_000), tokens],
      [yaml["a block scalar"](3_500_000), tokens],
      [yaml["small integer keys"](30_000), size],
      [yaml["complex keys"](50_000), size],
      [yaml["doubling aliases"](60), `${size} when its aliases are expanded`],
      [yaml["doubling merge keys"](60), `${size} when its aliases are expanded`],
      [yaml.levels(5_000), "exceeds the nesting limit of 500 levels"],
      ["&a { <<: *a }", "exceeds the nesting limit of 500 levels"],
    ],
    toml: () => [
      (n) => `ok = ${n}`,
      [toml["empty tables"](3_000_000), size],
      [toml["small integer keys"](90_000), size],
      [toml.headers(2_000_000), size],
      [toml.dates(500_000), size],
      [toml.escapes(5_000_000), size],
      [toml.levels(5_000_000), depth],
    ],
    properties: () => [
      (n) => `ok = ${n}`,
      [properties["line ends"](16_000_000), size],
      [properties.escapes(8_000_000), size],
    ],
  };

  test.each(Object.entries(badWrites))(
    "rejects %s that exceeds the limits, and accepts the next valid value",
    async (codec, make) => {
      const [good, ...bad] = make();
      const process = await reader("node", codec, good(1));
      for (const [text, message] of bad) {
        await client.set(path, gzipSync(text));
        expect(await process.next()).toBe(`invalid: ${message}`);
      }
      await client.set(path, good(2));
      expect(await process.next()).toBe("value: 2");
    },
  );

  test.each([
    ["json", '{"ok":1}', json["empty objects"], 520_000],
    ["yaml", "ok: 1", yaml["nested sequences"], 22_900],
    ["toml", "ok = 1", toml["dotted keys"], 21_000],
  ])("accepts consecutive %s values that are close to the limit", async (codec, first, make, count) => {
    const process = await reader("tree", codec, first);
    for (const items of [count, count - 1]) {
      await client.set(path, gzipSync(make(items)));
      expect(await process.next()).toBe("value: undefined");
    }
  });

  test("rejects edit() of a document that is too large to edit in place", async () => {
    const process = await reader("node", "json", "{}");
    await client.set(path, gzipSync(json["empty objects"](500_000)));
    await process.next();
    process.edit();
    expect(await process.next()).toMatch(
      /^rejected: .*cannot edit the document in place; replace it with set\(\).*decoded size limit/,
    );
  });

  test("rejects a tree whose znodes exceed the limit together", async () => {
    const process = await reader("tree", "json", '{"ok":1}');
    const data = gzipSync(json["empty objects"](400_000));
    const names = Array.from({ length: 50 }, (_, index) => `${path}/n${index}`);
    await names.reduce((all, name) => all.create(name, data), client.transaction()).commit();
    expect(await process.next()).toBe(`invalid: ${size}`);
    await names.reduce((all, name) => all.delete(name), client.transaction().set(path, '{"ok":2}')).commit();
    expect(await process.next()).toBe("value: 2");
  });
});

test.each([
  ["paths", 1_010, "1"],
  ["paths and data together", 200, json.levels(900)],
])("ConfigTree rejects %s of more than 1,000 levels, and recovers", async (_, levels, data) => {
  await client.create(path, '{"ok":1}');
  await using tree = await ConfigTree.open(client, path);
  await client.create(path + "/a".repeat(levels), data, { parents: true });
  await eventually(() => expect(tree.invalid?.issues).toEqual([{ message: depth, path: [] }]));
  expect(tree.value).toEqual({ ok: 1 });
  await client.delete(`${path}/a`, { recursive: true });
  await client.set(path, '{"ok":2}');
  await eventually(() => expect(tree.value).toEqual({ ok: 2 }));
});

test("set() and edit() reject a value beyond the limits before they write", async () => {
  await client.create(path, "{}");
  await using config = await ConfigWatcher.open(client, path);
  const deep: unknown = JSON.parse(json.levels(5_000));
  const error = { code: "CONFIG_INVALID", message: expect.stringContaining(depth) };
  await expect(config.set(deep)).rejects.toMatchObject(error);
  await expect(config.edit(() => deep)).rejects.toMatchObject(error);
  expect((await client.exists(path))?.version).toBe(0);
});

test.each([
  ["ConfigWatcher", ConfigWatcher],
  ["ConfigTree", ConfigTree],
])("%s keeps the last valid value if the schema's result cannot be copied", async (_, Reader) => {
  await client.create(path, '{"n":1}');
  const throwing = (): never => {
    throw new Error("secret");
  };
  const schema = z
    .object({ n: z.number() })
    .transform((value) => (value.n === 2 ? Object.defineProperty(value, "n", { get: throwing }) : value));
  await using config = await (Reader as typeof ConfigWatcher).open(client, path, { schema });
  await client.set(path, '{"n":2}');
  await eventually(() => expect(config.invalid?.issues).toEqual([{ message: "cannot be copied", path: [] }]));
  await client.set(path, '{"n":3}');
  await eventually(() => config.value.n === 3);
});

test("ConfigTree keeps updating after circular YAML", async () => {
  await client.create(path, "&a { n: 1, self: *a }");
  await using tree = await ConfigTree.open(client, path, { codec: "yaml" });
  const seen: unknown[] = [];
  tree.on("change", ({ value }) => seen.push(value["n"]));
  await client.set(path, "&a { n: 2, self: *a }");
  await eventually(() => expect(seen).toEqual([2]));
});

test("changesBetween() reports a single change if the full list would take too much memory", () => {
  const after: unknown = JSON.parse(json["keys at 900 levels"](10_000));
  expect(changesBetween({}, after, new WeakMap()).map(({ type, path: keys }) => [type, keys])).toEqual([
    ["changed", []],
  ]);
});

test("history() lists older versions without values beyond the size limit, and rollback() restores them", async () => {
  await client.create(path, gzipSync('"first"'));
  await using config = await ConfigWatcher.open(client, path, { history: 10 });
  for (const letter of "abc") await config.set(letter.repeat(12_000_000));
  expect((await config.history()).map(({ issues }) => issues[0]?.message)).toEqual([undefined, undefined, size, size]);
  expect((await config.rollback(0)).value).toBe("first");
});

test("a snapshot file beyond the limits is ignored and reported", async () => {
  await client.create(path, "1");
  const snapshotFile = join(await temporaryDirectory(), "snapshot");
  const reported = async (): Promise<string | undefined> => {
    await using config = await ConfigWatcher.open(client, path, { snapshotFile });
    return config.snapshotError?.message;
  };
  await writeFile(snapshotFile, json["empty arrays"](2_000_000));
  expect(await reported()).toContain("exceeds the decoded size limit");
  await truncate(snapshotFile, 100_000_000);
  expect(await reported()).toContain("exceeds the size limit");
});
