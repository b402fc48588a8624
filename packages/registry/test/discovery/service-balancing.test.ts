import { expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { leastLoaded, ServiceRegistry } from "../../src/index.ts";

async function registryWith(ids: readonly string[], names = ["orders"]): Promise<ServiceRegistry> {
  const { open } = await zookeeperForTest();
  const registry = new ServiceRegistry(await open());
  for (const name of names) for (const id of ids) await registry.register({ name, id, address: "h", port: 1 });
  return registry;
}

test.for([
  ["keeps", { status: 404 }, 2],
  ["keeps", { statusCode: 409 }, 2],
  ["ejects", { status: 500 }, 1],
  ["ejects", { statusCode: 302 }, 1],
] as const)("run() %s an instance after an error with the response %j", async ([, response, remaining]) => {
  const registry = await registryWith(["a", "b"]);
  await using orders = await registry.discover("orders", { ejection: { failures: 1, ejectionMs: 300_000 } });
  const error = Object.assign(new Error("request failed"), { response });
  await expect(orders.run(() => Promise.reject(error))).rejects.toBe(error);
  expect(new Set([orders.pick()?.id, orders.pick()?.id]).size).toBe(remaining);
});

test("pick() continues each service's round when every call opens a new view", async () => {
  const picks = { orders: [] as unknown[], stock: [] as unknown[] };
  const registry = await registryWith(["a", "b", "c", "d"], Object.keys(picks));
  for (let call = 0; call < 8; call++) {
    for (const [name, ids] of Object.entries(picks)) {
      // A view that never picks must not use up a turn.
      await using _idle = await registry.discover(name);
      await using view = await registry.discover(name);
      ids.push(view.pick()?.id);
    }
  }
  expect([picks.orders.join(""), picks.stock.join("")]).toEqual(["abcdabcd", "abcdabcd"]);
});

test("leastLoaded() rarely picks an idle instance during warmUpMs, even if the warm instance is busy", async () => {
  const registry = await registryWith(["warm"]);
  await using orders = await registry.discover("orders", { strategy: leastLoaded(), warmUpMs: 86_400_000 });
  await registry.register({ name: "orders", id: "cold", address: "h", port: 2 });
  await eventually(() => expect(orders.instances).toHaveLength(2));
  // Without a report, every call stays outstanding.
  const picks = Array.from({ length: 2_000 }, () => orders.pick()?.id);
  const cold = picks.filter((id) => id === "cold").length;
  expect(cold).toBeGreaterThan(0);
  expect(cold).toBeLessThan(200);
});

test.for([
  ["no filter", {}],
  ["a filter", { filter: () => true }],
] as const)("leastLoaded() avoids an overloaded instance while others warm up, with %s", async ([, options]) => {
  const registry = await registryWith(["slow", "fast"]);
  await using orders = await registry.discover("orders", { strategy: leastLoaded(), warmUpMs: 86_400_000 });
  for (const id of ["cold1", "cold2"]) await registry.register({ name: "orders", id, address: "h", port: 2 });
  await eventually(() => expect(orders.instances).toHaveLength(4));
  for (const busy of ["slow", "slow", "fast"]) orders.pick({ filter: ({ id }) => id === busy });
  const picks = Array.from({ length: 2_000 }, () => {
    const instance = orders.pick(options);
    if (instance !== undefined) orders.report(instance, "success");
    return instance?.id;
  });
  expect(picks).not.toContain("slow");
  expect(picks.filter((id) => id === "fast").length).toBeGreaterThan(1_800);
});

test.for([
  ["ejects an instance and warns once by default", undefined, 1],
  ["neither ejects nor warns with ejection: false", false, 0],
] as const)("report() of five failures %s", async ([, ejection, ejected]) => {
  const { open, warnings } = await zookeeperForTest();
  const registry = new ServiceRegistry(await open());
  for (const id of ["a", "b"]) await registry.register({ name: "orders", id, address: "h", port: 1 });
  await using orders = await registry.discover("orders", { ejection });
  for (const id of ["unregistered", "a"]) {
    for (let call = 0; call < 5; call++) orders.report({ path: `/services/orders/${id}` }, "failure");
  }
  expect(new Set([orders.pick()?.id, orders.pick()?.id]).size).toBe(2 - ejected);
  expect(warnings).toHaveLength(ejected);
});

test("pick() skips an ejected instance after an update, until the instance registers again", async () => {
  const registry = await registryWith(["b"]);
  const register = () => registry.register({ name: "orders", id: "a", address: "h", port: 1 });
  const registration = await register();
  await using orders = await registry.discover("orders", { ejection: { failures: 1, ejectionMs: 300_000 } });
  const picked = () => new Set([orders.pick()?.id, orders.pick()?.id]);
  orders.report({ path: "/services/orders/a" }, "failure");
  await registration.update({ port: 2 });
  await eventually(() => orders.instances.some(({ port }) => port === 2));
  expect(picked()).toEqual(new Set(["b"]));
  await registration.close();
  await eventually(() => orders.instances.length === 1);
  await register();
  await orders.waitFor({ atLeast: 2 });
  expect(picked()).toEqual(new Set(["a", "b"]));
});

test("resolve() of a picked instance leaves its call outstanding", async () => {
  const registry = await registryWith(["a", "b"]);
  await using orders = await registry.discover("orders", { strategy: leastLoaded() });
  const busy = orders.pick({ filter: ({ id }) => id === "a" });
  orders.resolve(busy);
  for (let call = 0; call < 20; call++) expect(await orders.run(({ id }) => id)).toBe("b");
});
