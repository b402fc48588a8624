import { expect, test } from "vitest";
import * as z from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, type TreeOptions } from "../../src/index.ts";

/** Opens a tree of these documents. `change()` writes one znode, and resolves with the next version. */
async function openTree(documents: Record<string, string>, options: TreeOptions = {}) {
  const client = await (await zookeeperForTest()).open();
  for (const [name, data] of Object.entries(documents)) await client.create(`/c/${name}`, data, { parents: true });
  const tree = await ConfigTree.open(client, "/c", options);
  const versions = tree.watch();
  await versions.next();
  const change = async (name: string, data: string) => {
    await client.set(`/c/${name}`, data);
    return (await versions.next()).value;
  };
  return { client, tree, change };
}

function objectsIn(value: unknown): unknown[] {
  return typeof value === "object" && value !== null ? [value, ...Object.values(value).flatMap(objectsIn)] : [];
}

class Plan {
  readonly name = "pro";
}

const documents = z.record(z.string(), z.object({ hosts: z.array(z.object({ port: z.number() })) }));

test.each([
  ["no schema", undefined, 4],
  ["a schema", documents, 4],
  ["a schema that creates a URL", documents.transform((all) => ({ ...all, url: new URL("https://example.com/") })), 5],
  ["a schema that creates an instance", documents.transform((all) => ({ ...all, plan: new Plan() })), 5],
])("a change of a ConfigTree with %s copies no unchanged document", async (_title, schema, newObjects) => {
  const stored = Array.from({ length: 20 }, (_, index) => [`n${index}`, '{"hosts": [{"port": 1}]}'] as const);
  const { tree, change } = await openTree(Object.fromEntries(stored), { schema });
  const before = new Set(objectsIn(tree.value));
  await change("n1", '{"hosts": [{"port": 2}]}');
  expect(objectsIn(tree.value).filter((part) => !before.has(part))).toHaveLength(newObjects);
});

test("two references to a part of a schema's output stay one object after a change of a ConfigTree", async () => {
  const schema = z.object({ regions: z.array(z.object({ name: z.string() })), name: z.string() }).transform((all) => ({
    chosen: all.regions.find(({ name }) => name === all.name),
    regions: all.regions,
    byName: new Map(all.regions.map((region) => [region.name, region])),
  }));
  const { tree, change } = await openTree({ regions: '[{"name": "a"}, {"name": "b"}]', name: '"a"' }, { schema });
  await change("name", '"b"');
  const { chosen, regions, byName } = tree.value as z.output<typeof schema>;
  expect(chosen).toEqual({ name: "b" });
  expect(regions[1]).toBe(chosen);
  expect(byName.get("b")).toBe(chosen);
});

test("two equal parts of a schema's output stay two objects after a change of a ConfigTree", async () => {
  const schema = z
    .object({ plans: z.record(z.string(), z.object({ seats: z.int() })), active: z.string() })
    .transform(({ plans, active }) => ({ current: plans[active], plans, active }));
  const plans = '{"free": {"seats": 1}, "trial": {"seats": 1}}';
  const { tree, change } = await openTree({ plans, active: '"free"' }, { schema });
  await change("active", '"trial"');
  const value = tree.value as z.output<typeof schema>;
  expect(value.current).toBe(value.plans["trial"]);
  expect(value.current).not.toBe(value.plans["free"]);
});

test.each([
  ["a shorter array", "[1, 2]", "[1]"],
  ["a removed key", '{"x": 1, "y": 2}', '{"x": 1}'],
  ["another order of keys", '{"x": 1, "y": 2}', '{"y": 2, "x": 1}'],
  ["an object in place of an array", "[]", "{}"],
])("a ConfigTree with a schema publishes %s", async (_, before, after) => {
  const { client, tree } = await openTree({ a: before }, { schema: z.unknown() });
  await client.set("/c/a", after);
  await eventually(() => expect(JSON.stringify(tree.value["a"])).toBe(after.replaceAll(" ", "")));
});

test("the levels of a znode's path and of its document add up, also after a change of another znode", async () => {
  const nested = "[".repeat(999) + "]".repeat(999);
  const { client, tree } = await openTree({ a: nested, b: "1" });
  await client.create("/c/d/e", nested, { parents: true });
  await eventually(() => expect(tree.invalid?.issues[0]?.message).toMatch(/nesting limit/));
  const { mzxid } = await client.set("/c/b", "2");
  await eventually(() => expect(tree.invalid?.mzxid).toBe(mzxid));
});
