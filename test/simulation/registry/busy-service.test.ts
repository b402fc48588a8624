import { connect, wireDriver } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { distantTransport } from "../support/distant-transport.ts";

const roundTripMs = 20;
const orders = { name: "orders", address: "pod.test", port: 80 };

/** Runs `action` with a registry that has a view of a service in which some read is always in flight. */
async function whileBusy(world: World, version: string, action: (registry: ServiceRegistry) => Promise<void>) {
  const { connectString } = world.ensemble({ members: 1, version });
  const fleet = new ServiceRegistry(await connect(connectString));
  const instances = await Promise.all(Array.from({ length: 50 }, () => fleet.register(orders)));
  const driver = wireDriver({ transport: distantTransport(roundTripMs) });
  const registry = new ServiceRegistry(await connect(connectString, { driver }));
  await registry.discover("orders");
  const updates: Promise<unknown>[] = [];
  const timer = setInterval(() => {
    const load = updates.length;
    updates.push(Promise.resolve(instances[load % instances.length]?.update({ payload: { load } })));
  }, roundTripMs / 4);
  await world.run(10 * roundTripMs);
  await action(registry).finally(() => clearInterval(timer));
  await Promise.all(updates);
}

describe.for(["3.9.6", "3.5.10"])(
  "on ZooKeeper %s, a second discover() of a service that changes constantly",
  (version) => {
    test("takes a few round trips", () =>
      simulate({ seed: 1 }, (world) =>
        whileBusy(world, version, async (registry) => {
          const startedAt = world.now;
          await registry.discover("orders");
          expect((world.now - startedAt) / roundTripMs).toBeLessThan(7);
        }),
      ));

    test("reflects an awaited register(), update() and close()", () =>
      simulate({ seed: 1 }, (world) =>
        whileBusy(world, version, async (registry) => {
          const own = async () => (await registry.discover("orders")).instances.filter(({ id }) => id === "own");
          const registration = await registry.register({ ...orders, id: "own", payload: 1 });
          expect(await own()).toMatchObject([{ payload: 1 }]);
          await registration.update({ payload: 2 });
          expect(await own()).toMatchObject([{ payload: 2 }]);
          await registration.close();
          expect(await own()).toEqual([]);
        }),
      ));
  },
);

test("a second services() has a service that the client has just created", () =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const client = await connect(connectString, { driver: wireDriver({ transport: distantTransport(roundTripMs) }) });
    const registry = new ServiceRegistry(client);
    await client.create("/services");
    await registry.services();
    // The event causes a listing, and only the listing causes the read of the new znode.
    await client.create("/services/orders");
    expect((await registry.services()).names).toEqual(["orders"]);
  }));
