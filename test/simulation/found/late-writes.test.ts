import { type Client, connect } from "@quorate/core";
import { Barrier, CountDownLatch } from "@quorate/sync";
import { type SimulatedEnsemble, simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";
import { beforeNextCommit } from "../../support/client/before-next-commit.ts";
import { beforeNextDelete } from "../../support/client/before-next-delete.ts";

const connected = (): Promise<Client> => connect("zk1:2181", { sessionTimeoutMs: 10_000 });

/**
 * Delays the client's next request in the network until after the client's deadline, while the session is still alive
 * on the servers.
 */
function holdBack(world: World, zookeeper: SimulatedEnsemble, client: Client): void {
  const { network, current } = world as SimulatedWorld;
  const link = network.link(current, zookeeper.member(1).host);
  link.setSilent(true);
  world.at(world.now + 8_000, () => client.setServers("zk2:2181"));
  world.at(world.now + 9_900, () => link.setSilent(false));
}

/** `countDown()` syncs and reads first. Its create is the request that has to hang. */
function holdBackCreate(world: World, zookeeper: SimulatedEnsemble, client: Client): void {
  beforeNextCommit(client, async () => holdBack(world, zookeeper, client));
}

async function behindSilence(world: World, isSet: boolean) {
  const zookeeper = world.ensemble();
  const client = await connected();
  const barrier = new Barrier(client, "/barrier");
  if (isSet) await barrier.set();
  const hold = (): void => holdBack(world, zookeeper, client);
  // remove() reads first. Its write is the request that has to hang.
  if (isSet) beforeNextDelete(client.session, hold);
  else hold();
  return { client, barrier, stands: () => zookeeper.leader?.state.tree.get("/barrier") !== undefined };
}

// Regression test for seed 21010036 with SIMULATION_STORM_MS=6000.
test.each([
  ["remove", "set"],
  ["set", "remove"],
] as const)("a delayed request of a barrier's %s() does not undo a later %s()", (first, second) =>
  simulate({ runs: 5 }, async (world) => {
    const { barrier, stands } = await behindSilence(world, first === "remove");
    await barrier[first]();
    await barrier[second]();
    await world.run("1m");
    expect(stands()).toBe(second === "set");
  }),
);

test("remove() honours timeoutMs while it waits for the old session to end, and writes nothing afterwards", () =>
  simulate({ runs: 1 }, async (world) => {
    const { barrier, stands } = await behindSilence(world, true);
    await expect(barrier.remove({ timeoutMs: 12_000 })).rejects.toMatchObject({ code: "TIMEOUT", outcome: "unknown" });
    await barrier.set();
    await world.run("1m");
    expect(stands()).toBe(true);
  }));

test("remove() rejects with CLOSED if the client closes while it waits for the old session to end", () =>
  simulate({ runs: 1 }, async (world) => {
    const { client, barrier } = await behindSilence(world, true);
    world.at("15s", () => client.close());
    await expect(barrier.remove()).rejects.toMatchObject({ code: "CLOSED" });
    expect(world.now).toBeLessThan(16_000);
  }));

test("a delayed countDown() request does not count again after a reset", () =>
  simulate({ runs: 5 }, async (world) => {
    const zookeeper = world.ensemble();
    const client = await connected();
    const latch = new CountDownLatch(client, "/latch", { count: 1 });
    await latch.count();
    holdBackCreate(world, zookeeper, client);
    expect(await latch.countDown()).toEqual({ count: 0, repeated: false });
    await latch.reset();
    await world.run("1m");
    expect(await latch.count()).toBe(1);
  }));

test("countDown() does not retry in a latch that was recreated while it waited for the old session to end", () =>
  simulate({ runs: 1 }, async (world) => {
    const zookeeper = world.ensemble();
    const client = await connected();
    const other = new CountDownLatch(await connect("zk3:2181"), "/latch", { count: 1 });
    const latch = new CountDownLatch(client, "/latch", { count: 1 });
    await latch.count();
    holdBackCreate(world, zookeeper, client);
    const counting = latch.countDown();
    world.at("15s", () => zookeeper.delete("/latch"));
    world.at("16s", () => other.count());
    await expect(counting).rejects.toMatchObject({ outcome: "unknown" });
    expect(await other.count()).toBe(1);
  }));
