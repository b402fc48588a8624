/** What a view reports and keeps of the entries that are not among its instances. */
import { describe, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { countRetained } from "../../../../test/support/process/count-retained.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { type DiscoverOptions, type ServiceInstance, ServiceRegistry } from "../../src/index.ts";

const pathOf = (id: string): string => `/services/orders/${id}`;
const entry = (id: string): string =>
  JSON.stringify({ name: "orders", id, address: "127.0.0.1", port: 80, payload: { zone: id } });

/** Opens a view of a service whose only entry, `a`, has this data. */
async function openView(data: string, options: DiscoverOptions) {
  const { open, use } = await zookeeperForTest();
  const [operator, client] = [await open(), await open()];
  await operator.create(pathOf("a"), data, { parents: true });
  const reported: string[] = [];
  const registry = use(new ServiceRegistry(client, { onInvalid: ({ path }) => reported.push(path) }));
  const orders = await registry.discover("orders", options);
  /** Two events for one state: the cache reads that state twice, and the second read silently replaces its node. */
  const writeTwice = async (text: string): Promise<void> => {
    await operator.transaction().set(pathOf("a"), text).set(pathOf("a"), text).commit();
    // Each of the two reads is sent before the next of these requests.
    for (let round = 0; round < 3; round++) await client.sync("/");
  };
  return { operator, orders, reported, writeTwice };
}

describe.for<DiscoverOptions>([{}, { warmUpMs: 1_000 }, { keepLastMs: 60_000 }])("a view with %j", (options) => {
  test.for(["repaired", "deleted"])("does not report an invalid entry again when it is %s", async (change) => {
    const { operator, orders, reported, writeTwice } = await openView("{", options);
    const changes = orders.watch();
    await changes.next();
    await writeTwice("{{");
    expect(reported.splice(0)).toEqual([pathOf("a"), pathOf("a")]);

    if (change === "repaired") await operator.set(pathOf("a"), entry("a"));
    else await operator.delete(pathOf("a"));
    await operator.create(pathOf("last"), entry("last"));
    for await (const event of changes) if (event.type === "added" && event.instance.id === "last") break;

    expect(reported).toEqual([]);
  });

  test("reports an entry that becomes invalid, although its instances are never read", async () => {
    const { operator, reported, writeTwice } = await openView(entry("a"), options);
    await writeTwice(entry("a"));
    await operator.set(pathOf("a"), "{");
    await eventually(() => expect(reported).toEqual([pathOf("a")]));
  });
});

test("a filtered view keeps neither the instances that it skips nor their payloads", async () => {
  const skipped: WeakRef<object>[] = [];
  const filter = (instance: ServiceInstance): boolean => {
    skipped.push(new WeakRef(instance), new WeakRef(instance.payload as object));
    return false;
  };
  const { orders } = await openView(entry("a"), { filter });
  expect(orders.instances).toEqual([]);
  expect(skipped).toHaveLength(2);
  expect(await countRetained(skipped)).toBe(0);
});
