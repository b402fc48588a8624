import assert from "node:assert/strict";
import { type Driver, wireDriver } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { deadlineFromResponse } from "./deadline-from-response.ts";
import { foundWithin } from "./found.ts";

/**
 * Pauses each process in turn for longer than its session timeout, while a response to it is in flight on a
 * high-latency link.
 */
function pausedHolders(driver: () => Driver) {
  return async (world: World): Promise<void> => {
    const zookeeper = world.ensemble({ ...quick, members: 1 });
    const { network } = world as SimulatedWorld;
    const holds = new Holds(world);
    for (const [index, name] of ["a", "b", "c"].entries()) {
      const process = world.process(name, async () => {
        const client = await connected(zookeeper, { sessionTimeoutMs: 3_000, driver: driver() });
        const mutex = new Mutex(client, "/lock");
        for (;;) {
          await using lease = await mutex.acquire();
          // A waiter handles its pending events before it acquires, but a holder acts directly on an old response.
          await client.exists("/lock").catch(() => {});
          await holds.act(name, lease, { ms: 2_000 * Math.random() });
        }
      });
      const { host } = zookeeper.member(1);
      for (const link of [network.link(process.host, host), network.link(host, process.host)]) link.delayMs = 200;
      world.at(5_000 * (index + 1), () => process.pause());
      world.at(5_000 * (index + 1) + 4_500, () => process.resume());
    }
    await world.run("20s");
    assert.deepEqual(holds.clashes(), [], "held concurrently");
  };
}

test("the simulation finds no violation if the deadline counts from the request", () =>
  simulate({ runs: 30 }, pausedHolders(wireDriver)));

test("the simulation finds a deadline that counts from the response within 30 runs", async () => {
  const failure = await foundWithin(30, pausedHolders(deadlineFromResponse));
  expect(failure?.message).toMatch(/^held concurrently/);
});
