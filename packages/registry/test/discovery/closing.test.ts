import { getEventListeners } from "node:events";
import { describe, expect, test } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { DubboRegistry } from "../../src/dubbo.ts";
import { type Service, ServiceRegistry, type ServiceSource } from "../../src/index.ts";

describe.for([
  ["discover()", (registry: ServiceRegistry) => registry.discover("orders"), "discover", "/services/orders"],
  ["services()", (registry: ServiceRegistry) => registry.services(), "services", "/services"],
] as const)("%s", ([, openView, op, path]) => {
  test("keeps a shared watch until its last view closes, even if another view closes twice", async () => {
    const { server, open } = await zookeeperForTest();
    const registry = new ServiceRegistry(await open());
    const [first, second] = [await openView(registry), await openView(registry)];
    await first[Symbol.asyncDispose]();
    expect(first.stale).toBe(true);
    await first.close();
    expect(second.stale).toBe(false);
    expect(server.leaks().watches).not.toEqual([]);
    await second.close();
    await eventually(() => expect(server.leaks().watches).toEqual([]));
  });

  test.for(["close()", "an abort"])(
    "returns a view whose watch() ends after %s while another view is open",
    async (cause) => {
      const { open } = await zookeeperForTest();
      const registry = new ServiceRegistry(await open());
      await using _other = await openView(registry);
      await using view = await openView(registry);
      const controller = new AbortController();
      const changes = view.watch({ signal: controller.signal });
      await changes.next();
      const next = changes.next();
      if (cause === "close()") await view.close();
      else controller.abort();
      expect((await next).done).toBe(true);
    },
  );

  test("returns a view whose watch() yields only a snapshot after close()", async () => {
    const { open } = await zookeeperForTest();
    const registry = new ServiceRegistry(await open());
    await using _other = await openView(registry);
    const view = await openView(registry);
    await view.close();
    const changes = view.watch();
    expect([await changes.next(), await changes.next()]).toMatchObject([
      { value: { type: "snapshot" } },
      { done: true },
    ]);
  });

  test("rejects with CLOSED and leaves no watch if the registry closes during the call", async () => {
    const { server, open } = await zookeeperForTest();
    const registry = new ServiceRegistry(await open());
    await openView(registry);
    const [result] = await Promise.allSettled([openView(registry), registry.close()]);
    expect(result).toMatchObject({ reason: { code: "CLOSED", op, path } });
    await eventually(() => expect(server.leaks().watches).toEqual([]));
  });

  test("leaves no watch, at whichever microtask of the call the registry closes", async () => {
    const { server, open } = await zookeeperForTest();
    const client = await open();
    for (let microtasks = 1; microtasks < 20; microtasks++) {
      const registry = new ServiceRegistry(client);
      // With a loaded cache, the second call needs no I/O.
      await openView(registry);
      const opening = Promise.allSettled([openView(registry)]);
      for (let count = 0; count < microtasks; count++) await Promise.resolve();
      await Promise.all([registry.close(), opening]);
    }
    await eventually(() => expect(server.leaks().watches).toEqual([]));
  });

  test("rejects with CLOSED after the client has closed, even if a view was open", async () => {
    const { open } = await zookeeperForTest();
    const client = await open();
    const registry = new ServiceRegistry(client);
    await openView(registry);
    await client.close();
    await expect(openView(registry)).rejects.toMatchObject({ code: "CLOSED" });
  });
});

describe.for([
  ["a service", ServiceRegistry, {}],
  ["a service with keepLastMs", ServiceRegistry, { keepLastMs: 60_000 }],
  ["a Dubbo interface", DubboRegistry, {}],
] as const)("the view of %s", ([, Registry, options]) => {
  async function discovered() {
    const { server, open } = await zookeeperForTest({ checkLeaks: false });
    const client = await open();
    const registry: ServiceSource = new Registry(client);
    return { server, client, service: (await registry.discover("orders", options)) as Service };
  }

  test("is stale from a disconnect until it has resynchronized", async () => {
    const { server, service } = await discovered();
    expect(service.stale).toBe(false);
    server.freeze();
    server.dropConnections();
    await eventually(() => service.stale).finally(() => server.thaw());
    await eventually(() => !service.stale);
  });

  test.for(["service", "client"] as const)(
    "is closed and stale, and waitFor() rejects, after the %s closes",
    async (target) => {
      const opened = await discovered();
      const { service } = opened;
      expect(service.closed).toBe(false);
      const [result] = await Promise.allSettled([service.waitFor(), opened[target].close()]);
      expect(result).toMatchObject({ reason: { code: "CLOSED", op: "waitFor" } });
      expect([service.closed, service.stale, service.snapshotError]).toEqual([true, true, undefined]);
    },
  );
});

test("discover() leaves no listener on the caller's signal", async () => {
  const { open } = await zookeeperForTest();
  const { signal } = new AbortController();
  await using _orders = await new ServiceRegistry(await open()).discover("orders", { signal });
  expect(getEventListeners(signal, "abort")).toEqual([]);
});
