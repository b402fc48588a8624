import { type Client, connect, openAcl } from "@quorate/core";
import { leastLoaded, ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { testLogger } from "../../support/logger.ts";
import { TrafficMeter } from "../../support/network/traffic-meter.ts";

/** Every permission but READ. */
const unreadable = openAcl.map((entry) => ({ ...entry, perms: 30 }));

function add(admin: Client, name: string, port: number, enabled = true): Promise<unknown> {
  const entry = { name, id: String(port), address: "pod.test", port, serviceType: "STATIC", enabled };
  return admin.create(`/services/${name}/${port}`, JSON.stringify(entry), { parents: true });
}

async function setUp(world: World, version = "3.9.6") {
  const { connectString } = world.ensemble({ members: 1, version });
  const warnings: [string, unknown][] = [];
  const warn = (message: string, details?: unknown): void => void warnings.push([message, details]);
  const caller = await connect(connectString, { logger: testLogger({ warn }) });
  return { connectString, warnings, admin: await connect(connectString), registry: new ServiceRegistry(caller) };
}

const hide = (path: string) => async (admin: Client, world: World) => {
  await admin.setAcl(path, unreadable);
  await add(admin, "orders", 2);
  await add(admin, "billing", 2);
  await world.run("30s");
  await admin.setAcl(path, openAcl);
};

const incidents: Record<string, (admin: Client, world: World) => Promise<unknown>> = {
  "the service's directory was deleted": (admin) => admin.delete("/services/orders", { recursive: true }),
  "the base path was deleted": (admin) => admin.delete("/services", { recursive: true }),
  "the service's directory was unreadable": hide("/services/orders"),
  "the base path was unreadable": hide("/services"),
};

describe.for(["3.9.6", "3.5.10", "3.4.13"])("on ZooKeeper %s", (version) => {
  test.for(Object.entries(incidents))("discover() and services() recover after %s", ([, incident]) =>
    simulate({ seed: 1 }, async (world) => {
      const { admin, registry } = await setUp(world, version);
      await add(admin, "orders", 1);
      const [list, orders] = [await registry.services(), await registry.discover("orders")];
      await incident(admin, world);
      await add(admin, "orders", 3);
      await add(admin, "billing", 3);
      await world.run("30s");
      expect(orders.instances.map(({ id }) => id).sort()).toEqual((await admin.children("/services/orders")).sort());
      expect([list.names, list.stale, orders.stale]).toEqual([["billing", "orders"], false, false]);
    }),
  );

  test("discover() removes departed instances while the service's directory is unreadable", () =>
    simulate({ seed: 1 }, async (world) => {
      const { admin, registry } = await setUp(world, version);
      for (const port of [1, 2, 3]) await add(admin, "orders", port);
      const orders = await registry.discover("orders");
      await admin.setAcl("/services/orders", unreadable);
      for (const port of [1, 2]) {
        await admin.delete(`/services/orders/${port}`);
        await world.run("1s");
      }
      expect(orders.instances).toMatchObject([{ port: 3 }]);
    }));

  test("services() shares its listings among 200 names that are created one after another", () =>
    simulate({ seed: 1 }, async (world) => {
      const { admin, connectString } = await setUp(world, version);
      const create = (index: number) => admin.create(`/services/service-${1_000 + index}`);
      await admin.create("/services");
      await Promise.all(Array.from({ length: 1_000 }, (_, index) => create(index)));
      const meter = new TrafficMeter();
      const list = await new ServiceRegistry(await meter.connect(connectString)).services();
      const { bytes } = await meter.measure(async () => {
        for (let index = 1_000; index < 1_200; index++) await create(index);
        await world.run("3s");
      });
      expect(list.names).toHaveLength(1_200);
      // A listing has 16 kB.
      expect(bytes).toBeLessThan(10 * 16_000);
    }));
});

test.for([{}, { keepLastMs: 1_000 }])("NO_INSTANCE counts the entries by cause, with the options %j", (options) =>
  simulate({ seed: 1 }, async (world) => {
    const { admin, registry } = await setUp(world);
    const orders = await registry.discover("orders", { ...options, filter: ({ port }) => port !== 3 });
    const call = () => orders.run(() => {}, { filter: () => false });
    await expect(call()).rejects.toThrow(/^no instance of orders is available: none is registered$/);

    for (const port of [1, 2, 3, 4]) await add(admin, "orders", port, port > 2);
    await admin.create("/services/orders/invalid", "?");
    await admin.create("/services/orders/secret", "{}", { acl: unreadable });
    await world.run("30s");
    await expect(call()).rejects.toThrow(
      /: 2 disabled, 1 invalid, 1 unreadable, 1 filtered out, 1 filtered out by this call or the strategy$/,
    );

    await admin.setAcl("/services/orders", unreadable);
    await world.run("30s");
    await expect(call()).rejects.toThrow("/services/orders is unreadable (the view is stale)");
  }),
);

test("the ejection warning has the instance's address, and repeated pauses are logged once a minute", () =>
  simulate({ seed: 1 }, async (world) => {
    const { admin, registry, warnings } = await setUp(world);
    for (const port of [1, 2]) await add(admin, "orders", port);
    const orders = await registry.discover("orders");
    // All calls fail for one second in every five, for 100 s.
    for (let step = 0; step < 1_000; step++) {
      for (const port of [1, 2])
        orders.report({ path: `/services/orders/${port}` }, step % 50 < 40 ? "success" : "failure");
      await world.run(100);
    }
    expect(warnings).toContainEqual([expect.stringContaining("ejecting"), { address: "pod.test", port: 1 }]);
    expect(warnings.filter(([message]) => message.startsWith("pausing ejection"))).toHaveLength(2);
  }));

test("resolve() leaves no outstanding call, so leastLoaded() treats old and new instances alike", () =>
  simulate({ seed: 1 }, async (world) => {
    const { admin, registry } = await setUp(world);
    await add(admin, "orders", 1);
    const orders = await registry.discover("orders", { strategy: leastLoaded() });
    for (let count = 0; count < 20; count++) orders.resolve();
    await add(admin, "orders", 2);
    await orders.waitFor({ atLeast: 2 });
    expect(Array.from({ length: 10 }, () => orders.pick()?.port).filter((port) => port === 2)).toHaveLength(5);
  }));
