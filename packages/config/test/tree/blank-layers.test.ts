import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher } from "../../src/index.ts";

const blanks = ["# size: 8", "\n \n", "---\n", "--- # a\n...\n", "%YAML 1.2\n---\n", "\uFEFF", "\uFEFF# a\r\n\r\n"];

test.each([
  ...blanks.map((blank) => ["yaml", blank, "size: 4"] as const),
  ["toml", "# size = 8\n", "size = 4"],
  ["properties", "# size=8\n", "size=4"],
] as const)("a %s layer of %j overrides nothing as a root, a parent or a leaf", async (codec, blank, stored) => {
  const client = await (await zookeeperForTest()).open();
  for (const path of ["", "/parent", "/parent/leaf"]) {
    await client.create(`/shared${path}`, stored);
    await client.create(`/override${path}`, blank);
  }
  await client.create("/childless", blank);
  await using tree = await ConfigTree.open(client, ["/shared", "/override", "/childless"], { codec });
  const size = codec === "properties" ? "4" : 4;
  expect(tree.value).toEqual({ size, parent: { size, leaf: { size } } });
});

test("ConfigTree returns to the lower layer when the only line of a YAML override is commented out", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/shared", "size: 4\n");
  await client.create("/override", "size: 8\n");
  await using tree = await ConfigTree.open(client, ["/shared", "/override"], { codec: "yaml" });
  await client.set("/override", "# size: 8\n");
  await eventually(() => tree.value["size"] !== 8 || tree.invalid !== undefined);
  expect([tree.value, tree.invalid]).toEqual([{ size: 4 }, undefined]);
});

test.each([
  ["null # a\n", null],
  ["--- ~\n", null],
  ['""', ""],
  ["size:\n", { size: null }],
])("a YAML leaf of %j overrides the lower layer", async (text, leaf) => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/shared/leaf", "size: 4\n", { parents: true });
  await client.create("/override/leaf", text, { parents: true });
  await using tree = await ConfigTree.open(client, ["/shared", "/override"], { codec: "yaml" });
  expect(tree.value).toEqual({ leaf });
});

test("ConfigWatcher reads a YAML document with only comments as null", async () => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/app", "# size: 8\n");
  await using config = await ConfigWatcher.open(client, "/app", { codec: "yaml" });
  expect(config.value).toBeNull();
});

test.each([
  ["a child overrides one nested key", "/app/db/pool", "8", { host: "a", pool: 8 }],
  ["it has no children", "/app/db", "", { host: "a", pool: 4 }],
  ["it has only empty directories", "/app/db/host/empty", "", { host: "a", pool: 4 }],
])("a directory without data keeps the keys of its parent's document if %s", async (_, path, data, db) => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/app", '{"db":{"host":"a","pool":4}}');
  await client.create(path, data, { parents: true });
  await using tree = await ConfigTree.open(client, "/app");
  expect(tree.value).toEqual({ db });
});

test("an empty text znode overrides a string, but not an object or a list of a lower layer or the default", async () => {
  const client = await (await zookeeperForTest()).open();
  for (const path of ["/shared/db/host", "/shared/prefix"]) await client.create(path, "a", { parents: true });
  for (const name of ["db", "pool", "prefix", "tags"]) await client.create(`/override/${name}`, "", { parents: true });
  const options = { codec: "text", default: { pool: { size: "1" }, tags: ["a"] } } as const;
  await using tree = await ConfigTree.open(client, ["/shared", "/override"], options);
  expect(tree.value).toEqual({ db: { host: "a" }, pool: { size: "1" }, prefix: "", tags: ["a"] });
});
