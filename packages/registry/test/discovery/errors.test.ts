import { Permission } from "@quorate/core";
import { MockAgent, request } from "undici";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { InvalidEntryError, type Service, ServiceRegistry, weighted } from "../../src/index.ts";
import { createDispatcher } from "../../src/undici.ts";

const path = "/services/orders";
const invalid = 5 as never;

test.for<[string, string, (registry: ServiceRegistry, orders: Service) => unknown]>([
  ["discover", "strategy", (registry) => registry.discover("orders", { strategy: invalid })],
  ["discover", "filter.zone", (registry) => registry.discover("orders", { filter: { zone: {} as never } })],
  ["discover", "keepLastMs", (registry) => registry.discover("orders", { keepLastMs: -1 })],
  ["discover", "signal", (registry) => registry.discover("orders", { signal: invalid })],
  ["pick", "options", (_, orders) => orders.pick(invalid)],
  ["watch", "options", (_, orders) => orders.watch(invalid)],
  ["report", "outcome", (_, orders) => orders.report({ path }, invalid)],
  ["waitFor", "atLeast", (_, orders) => orders.waitFor({ atLeast: -1 })],
])("%s() fails with INVALID_ARGUMENT for an invalid value of %s", async ([op, name, call]) => {
  const { open } = await zookeeperForTest();
  await using registry = new ServiceRegistry(await open());
  const result = registry.discover("orders").then((orders) => call(registry, orders));
  await expect(result).rejects.toMatchObject({ code: "INVALID_ARGUMENT", op, message: expect.stringContaining(name) });
});

test("a timeout of discover() or waitFor() names the call and the path", async () => {
  const { server, open } = await zookeeperForTest({ checkLeaks: false });
  await using registry = new ServiceRegistry(await open());
  const orders = await registry.discover("orders");
  server.freeze();
  const results = await Promise.allSettled([
    orders.waitFor({ timeoutMs: 1 }),
    registry.discover("stock", { timeoutMs: 1 }),
    registry.discover("stock", { timeoutMs: 1, keepLastMs: 1_000 }),
  ]);
  server.thaw();
  const discover = { reason: { code: "TIMEOUT", op: "discover", path: "/services/stock" } };
  expect(results).toMatchObject([{ reason: { code: "TIMEOUT", op: "waitFor", path } }, discover, discover]);
});

test("run() and the dispatcher reject with NO_INSTANCE if the only instance is drained", async () => {
  const { open } = await zookeeperForTest();
  const client = await open();
  await client.create(`${path}/a`, JSON.stringify({ name: "orders", id: "a", enabled: false }), { parents: true });
  const registry = new ServiceRegistry(client);
  const orders = await registry.discover("orders");
  const dispatcher = createDispatcher(registry);
  onTestFinished(() => dispatcher.destroy());
  const error = { code: "NO_INSTANCE", path };
  await expect(orders.run(() => {})).rejects.toMatchObject({ ...error, op: "pick" });
  await expect(request("http://orders.service/", { dispatcher })).rejects.toMatchObject({ ...error, op: "dispatch" });
});

test("run() reports a service without read permission as unreadable, and counts no entry for it", async () => {
  const { server, open } = await zookeeperForTest({ checkLeaks: false });
  const client = await open();
  await client.create(path, null, { parents: true });
  await using orders = await new ServiceRegistry(client).discover("orders");
  await client.setAcl(path, [{ perms: Permission.create, id: { scheme: "world", id: "anyone" } }]);
  server.dropConnections();
  await eventually(() => expect(orders.run(() => {})).rejects.toThrow(`${path} is unreadable`));
  await expect(orders.run(() => {})).rejects.not.toThrow("1 unreadable");
});

test("discover() logs only a warning with the error of an invalid entry if there is no onInvalid", async () => {
  const { open } = await zookeeperForTest();
  const logger = testLogger({ warn: vi.fn(), error: vi.fn() });
  const client = await open({ logger });
  await client.create(`${path}/a`, "{", { parents: true });
  await using _orders = await new ServiceRegistry(client).discover("orders");
  expect(logger.warn.mock.calls).toMatchObject([
    [expect.stringContaining(`${path}/a`), { error: expect.any(InvalidEntryError) }],
  ]);
  expect(logger.error).not.toHaveBeenCalled();
});

test("discover() warns of an unknown weight once for each service", async () => {
  const { open, warnings } = await zookeeperForTest();
  await using registry = new ServiceRegistry(await open());
  for (const name of ["orders", "stock", "orders", "stock"]) {
    await registry.register({ name, address: "10.0.0.1", port: 80 });
    (await registry.discover(name, { strategy: weighted(() => undefined) })).pick();
  }
  expect(warnings).toEqual([expect.stringContaining(path), expect.stringContaining("/services/stock")]);
});

test.for([
  ["http://{address}:{port}", 0],
  ["no URL", 1],
] as const)("https requests skip the uriSpec %s without using an attempt, and eject %i", async ([uriSpec, ejected]) => {
  const { open, warnings } = await zookeeperForTest();
  await using registry = new ServiceRegistry(await open());
  await registry.register({ name: "orders", address: "127.0.0.1", port: 1, uriSpec });
  await registry.register({ name: "orders", address: "127.0.0.1", sslPort: 2 });
  const agent = new MockAgent();
  agent.disableNetConnect();
  agent.get("https://127.0.0.1:2").intercept({ path: "/" }).reply(200, "ok").persist();
  await using dispatcher = createDispatcher(registry, { attempts: 1, dispatcher: agent });
  for (let call = 0; call < 12; call++) {
    const { body } = await request("https://orders.service/", { dispatcher });
    expect(await body.text()).toBe("ok");
  }
  expect(warnings.filter((warning) => warning.includes("ejecting"))).toHaveLength(ejected);
});
