import { type Client, connect } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { type Registration, ServiceRegistry } from "../../src/index.ts";

const orders = { name: "orders", id: "a", address: "192.0.2.1", serviceType: "PERMANENT" } as const;
const path = "/services/orders/a";

interface Context {
  readonly world: World;
  readonly client: Client;
  readonly other: Client;
  readonly registry: ServiceRegistry;
  readonly registration: Registration;
}

function withRegistration(callback: (context: Context) => Promise<void>): Promise<void> {
  return simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const client = await connect(connectString, { logger: false });
    const other = await connect(connectString, { logger: false });
    const registry = new ServiceRegistry(client);
    await callback({ world, client, other, registry, registration: await registry.register(orders) });
  });
}

test("unregister() after close() deletes a PERMANENT entry", () =>
  withRegistration(async ({ other, registration }) => {
    await registration.update({ port: 81 });
    await registration.close();
    expect(await other.exists(path)).toBeDefined();
    await registration.unregister();
    expect(await other.exists(path)).toBeUndefined();
  }));

test.for([
  ["close", "unregister"],
  ["unregister", "close"],
] as const)("concurrent calls of %s() and %s() delete a PERMANENT entry", ([first, second]) =>
  withRegistration(async ({ other, registration }) => {
    await Promise.all([registration[first](), registration[second]()]);
    expect(await other.exists(path)).toBeUndefined();
  }),
);

test.for<[string, (context: Context) => Promise<unknown>]>([
  ["another client has written", async ({ other }) => other.set(path, (await other.get(path)).data)],
  ["another client has recreated", ({ other }) => other.delete(path).then(() => other.create(path, "{}"))],
  ["another process has registered", ({ other }) => new ServiceRegistry(other).register(orders)],
  ["the same registry has registered", ({ registry }) => registry.register(orders)],
])("unregister() after close() leaves an entry that %s since", ([, change]) =>
  withRegistration(async (context) => {
    const { world, other, registration } = context;
    await registration.close();
    await change(context);
    const stat = await other.exists(path);
    await registration.unregister();
    await world.run("5s");
    expect(await other.exists(path)).toEqual(stat);
  }),
);

test("unregister() after close() resolves if the client is closed", () =>
  withRegistration(async ({ client, other, registration }) => {
    await registration.close();
    await client.close();
    await registration.unregister();
    expect(await other.exists(path)).toBeDefined();
  }));
