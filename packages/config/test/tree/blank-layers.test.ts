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
