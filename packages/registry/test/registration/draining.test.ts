import { connect, Permission } from "@quorate/core";
import { FaultProxy } from "@quorate/testing";
import { expect, test, vi } from "vitest";
import { z } from "zod";
import { eventually } from "../../../../test/support/eventually.ts";
import { testLogger } from "../../../../test/support/logger.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { DubboRegistry } from "../../src/dubbo.ts";
import { decodeInstance, ServiceRegistry } from "../../src/index.ts";

const orders = { name: "orders", address: "10.0.0.1", port: 80 };

async function start() {
  const error = vi.fn();
  const client = await (await zookeeperForTest()).open({ logger: testLogger({ error }) });
  return { client, error };
}

test.for([
  ["ServiceRegistry", ServiceRegistry],
  ["DubboRegistry", DubboRegistry],
] as const)("an instance of %s is disabled after drain(), and enabled is still validated", async ([, Registry]) => {
  const { client } = await start();
  await client.drain();
  const registration = await new Registry(client).register(orders);
  expect(registration.instance.enabled).toBe(false);
  await registration.update({ enabled: true });
  expect(registration.instance.enabled).toBe(false);
  await expect(registration.update({ enabled: "yes" as never })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("drain() logs an error with the path if the server rejects the write that disables an entry", async () => {
  const { client, error } = await start();
  const { path } = (await new ServiceRegistry(client).register(orders)).instance;
  await client.setAcl(path, [{ perms: Permission.read, id: { scheme: "world", id: "anyone" } }]);
  await client.drain();
  expect(error.mock.calls).toMatchObject([[expect.stringContaining(path), { error: { code: "NO_AUTH" } }]]);
});

test("drain() waits for a create in flight, and for the write that disables its entry", async () => {
  const { client } = await start();
  const { path } = (await new ServiceRegistry(client).register(orders)).instance;
  const { session } = client;
  const drained = new Promise<void>((resolve) => {
    vi.spyOn(session, "create").mockImplementationOnce(async (...args) => {
      const created = await session.create(...args);
      resolve(client.drain());
      await client.sync(path);
      return created;
    });
  });
  await client.delete(path);
  await drained;
  expect(decodeInstance(path, (await client.get(path)).data).enabled).toBe(false);
});

test("drain() logs no error if the registration is closed before its entry is disabled", async () => {
  const { client, error } = await start();
  const registration = await new ServiceRegistry(client).register(orders);
  await Promise.all([client.drain(), registration.close()]);
  expect(error).not.toHaveBeenCalled();
});

test.for([
  ["fails validation", null],
  ["cannot be written as JSON", Number.NaN],
  ["is too large", "x".repeat(2_000_000)],
] as const)("drain() disables the entry if its payload was changed in place and %s", async ([, load]) => {
  const { client, error } = await start();
  const schema = z.object({ load: z.union([z.string(), z.nan()]) });
  const payload = { load: "low" };
  const registration = await new ServiceRegistry(client, { schema }).register({ ...orders, payload });
  Object.assign(payload, { load });
  await client.drain();
  const { path, enabled } = registration.instance;
  const stored = decodeInstance(path, (await client.get(path)).data);
  expect(stored).toMatchObject({ enabled: false, payload: { load: "low" } });
  expect(enabled).toBe(false);
  expect(error).not.toHaveBeenCalled();
});

test("drain() does not wait for an absent Dubbo entry whose health check passes again without a connection", async () => {
  const { server, use } = await zookeeperForTest({ listen: true, checkLeaks: false });
  const proxy = use(await FaultProxy.listen({ target: { host: "127.0.0.1", port: server.port } }));
  const client = use(await connect(proxy.connectString, { logger: false }));
  const check = vi.fn(() => true);
  const provider = await new DubboRegistry(client).register({ ...orders, healthCheck: { check, intervalMs: 10 } });
  check.mockReturnValue(false);
  await eventually(() => provider.state.kind === "absent");
  proxy.mode = "refuse";
  proxy.cut();
  await eventually(() => client.state !== "connected");
  check.mockClear().mockReturnValue(true);
  await eventually(() => check.mock.calls.length > 5);
  const { session } = client;
  await client.drain();
  expect(session.signal.aborted).toBe(false);
  proxy.mode = "pass";
  await client.whenConnected();
  await eventually(() => provider.isPresent);
  const { path } = provider.instance;
  expect(await client.children(path.slice(0, path.lastIndexOf("/")))).toEqual([
    expect.stringContaining("enabled%3Dfalse"),
  ]);
});
