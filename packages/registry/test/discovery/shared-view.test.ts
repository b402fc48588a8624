import { describe, expect, test, vi } from "vitest";
import { testLogger } from "../../../../test/support/logger.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ServiceRegistry, weighted } from "../../src/index.ts";

const orders = { name: "orders", address: "127.0.0.1", port: 8080 };

async function registryWith(...payloads: unknown[]) {
  const { server, open } = await zookeeperForTest({ checkLeaks: false });
  const registry = new ServiceRegistry(await open());
  for (const [index, payload] of payloads.entries()) await registry.register({ ...orders, id: `${index}`, payload });
  return { server, registry };
}

describe("discover() while another view of the service is open", () => {
  test("reflects an awaited register() and close()", async () => {
    const { registry } = await registryWith({});
    await registry.discover("orders");
    const registration = await registry.register(orders);
    expect((await registry.discover("orders")).instances).toHaveLength(2);
    await registration.close();
    expect((await registry.discover("orders")).instances).toHaveLength(1);
  });

  test("resolves with the known instances if the connection breaks meanwhile", async () => {
    const { server, registry } = await registryWith({});
    await registry.discover("orders");
    await registry.register(orders);
    server.freeze();
    const opening = registry.discover("orders");
    server.dropConnections();
    const view = await opening.finally(() => server.thaw());
    expect(view.pick()).toBeDefined();
  });

  test.for([{}, { keepLastMs: 5_000 }])(
    "resolves with the known instances within timeoutMs if the server is silent, with %j",
    async (options) => {
      const { server, registry } = await registryWith({});
      await registry.discover("orders");
      await registry.register(orders);
      server.freeze();
      const view = await registry.discover("orders", { ...options, timeoutMs: 500 }).finally(() => server.thaw());
      expect(view.pick()).toBeDefined();
    },
  );
});

test("a view freezes its lists, its instances and their payloads", async () => {
  const { registry } = await registryWith({ tags: ["prod"] });
  const view = await registry.discover("orders");
  const instance = view.pick();
  const payload = instance?.payload as { tags: string[] };
  const shared = [view.instances, view.invalid, await view.waitFor(), instance, payload, payload.tags];
  expect(shared.filter((each) => !Object.isFrozen(each))).toEqual([]);
});

test("run() rejects with NO_INSTANCE if all weights are 0", async () => {
  const { registry } = await registryWith(0, "0");
  const view = await registry.discover("orders", { strategy: weighted(({ payload }) => payload as number) });
  await expect(view.run(() => {})).rejects.toMatchObject({ code: "NO_INSTANCE" });
  await expect(view.run(() => {})).rejects.toThrow("2 with weight 0");
});

test.for([
  ["a failure for a Response with status 500", new Response(null, { status: 500 }), 1],
  ["a success for a Response with status 404", new Response(null, { status: 404 }), 2],
  ["a success for data with a field named status", { status: 500 }, 2],
] as const)("run() returns the result, and reports %s", async ([, result, remaining]) => {
  const { registry } = await registryWith({}, {});
  const view = await registry.discover("orders", { ejection: { failures: 1 } });
  expect(await view.run(() => result)).toBe(result);
  expect(new Set([view.pick(), view.pick()]).size).toBe(remaining);
});

test("weighted() logs the error of weightOf once", async () => {
  const warn = vi.fn();
  const { open } = await zookeeperForTest({ checkLeaks: false });
  const registry = new ServiceRegistry(await open({ logger: testLogger({ warn }) }));
  await registry.register(orders);
  const error = new TypeError("no payload");
  const strategy = weighted(() => {
    throw error;
  });
  const view = await registry.discover("orders", { strategy });
  expect([view.pick(), view.pick()]).not.toContain(undefined);
  expect(warn.mock.calls).toEqual([[expect.stringContaining("weightOf threw"), { error }]]);
});

test("weighted() counts a bigint as its number", async () => {
  const { registry } = await registryWith(0, 5);
  const view = await registry.discover("orders", { strategy: weighted(({ payload }) => BigInt(payload as number)) });
  expect(view.pick({ filter: ({ id }) => id === "0" })).toBeUndefined();
  expect(view.pick()?.id).toBe("1");
});

test.for([undefined, { zone: "a" }])(
  "a strategy cannot change later picks' candidates, with the filter %j",
  async (filter) => {
    const { registry } = await registryWith({ zone: "a" }, { zone: "a" });
    const lengths: number[] = [];
    const strategy = (candidates: readonly unknown[]): number => {
      lengths.push(candidates.length);
      Reflect.set(candidates, "length", 1);
      return 0;
    };
    const view = await registry.discover("orders", { strategy });
    view.pick({ filter });
    view.pick({ filter });
    expect(lengths).toEqual([2, 2]);
  },
);
