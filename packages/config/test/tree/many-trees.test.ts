import { expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree } from "../../src/index.ts";

class Route {
  readonly id: number;
  constructor(id: number) {
    this.id = id;
  }
}

// V8's weak tables become very slow above two million keys, which the trees of one process can reach together.
test.each<[string, z.ZodType]>([
  ["plain data", z.object({ id: z.number() })],
  ["instances", z.object({ id: z.number() }).transform(({ id }) => new Route(id))],
])("two trees of %s record their objects in no common weak table", async (_name, route) => {
  const client = await (await zookeeperForTest()).open();
  await client.create("/gateway/routes", '[{"id":1}]', { parents: true });
  const schema = z.object({ routes: z.array(route) });
  const spies = [vi.spyOn(WeakSet.prototype, "add"), vi.spyOn(WeakMap.prototype, "set")];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
  await using first = await ConfigTree.open(client, "/gateway", { schema });
  await using second = await ConfigTree.open(client, "/gateway", { schema });
  const tablesOf = (key: unknown): unknown[] =>
    spies.flatMap(({ mock }) => mock.contexts.filter((_, at) => mock.calls[at]?.[0] === key));
  const others = tablesOf(second.value.routes[0]);
  expect(tablesOf(first.value.routes[0]).filter((table) => others.includes(table))).toHaveLength(0);
});
