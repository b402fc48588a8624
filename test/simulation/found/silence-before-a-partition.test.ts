import { type ConnectOptions, connect } from "@quorate/core";
import { simulate, type World } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";

type Silence = "pause" | "suspend" | "network";

/** Keeps a client silent towards its follower for `silentMs`. Resolves when the silence ends. */
async function afterSilence(world: World, options: ConnectOptions, silence: Silence, silentMs: number) {
  const zookeeper = world.ensemble({ tickTimeMs: 2_000 });
  await world.run("5s");
  const follower = zookeeper.member(zookeeper.leader?.id === 1 ? 2 : 1);
  const seen = { isBelieved: false, wrongBeliefs: 0 };
  const process = world.process("holder", async () => {
    const { session } = await connect(`zk${follower.id}:2181`, options);
    while (!session.signal.aborted) {
      seen.isBelieved = performance.now() < session.validUntil;
      if (seen.isBelieved && zookeeper.leader?.state.sessions.all.has(session.id) === false) seen.wrongBeliefs++;
      session.exists("/").catch(() => {});
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    seen.isBelieved = false;
  });
  await world.run(2_000 + 2_000 * Math.random());
  const link = (world as SimulatedWorld).network.link(process.host, follower.host);
  if (silence === "network") link.setSilent(true);
  else process[silence]();
  await world.run(silentMs);
  if (silence === "network") link.setSilent(false);
  else process.resume();
  return { zookeeper, follower, seen };
}

// Regression test for seed 25004612 with SIMULATION_STORM_MS=6000: a resumed writer held the lock together with three
// readers.
describe.each([
  ["pause", 7_000],
  ["suspend", 7_000],
  ["network", 3_600],
] as const)("after a silence caused by %s", (silence, silentMs) => {
  const usual = { sessionTimeoutMs: 10_000 };

  test("the client's deadline precedes the expiry if the follower crashes before it reports to the leader", () =>
    simulate({ runs: 10 }, async (world) => {
      const { follower, seen } = await afterSilence(world, usual, silence, silentMs);
      await world.run(200);
      follower.kill();
      await world.run("15s");
      expect(seen).toEqual({ isBelieved: false, wrongBeliefs: 0 });
    }));

  test("the session continues if the follower stays up", () =>
    simulate({ runs: 3 }, async (world) => {
      const { seen } = await afterSilence(world, usual, silence, silentMs);
      await world.run("15s");
      expect(seen).toEqual({ isBelieved: true, wrongBeliefs: 0 });
    }));
});

test.each(["pause", "suspend"] as const)(
  "a long margin covers a %s that ends while the follower is partitioned from the leader",
  (silence) =>
    simulate({ runs: 3 }, async (world) => {
      const options = { sessionTimeoutMs: 40_000, sessionMarginMs: 20_000 };
      const { zookeeper, follower, seen } = await afterSilence(world, options, silence, 19_000);
      zookeeper.partition([follower.id]);
      await world.run("40s");
      expect(seen).toEqual({ isBelieved: false, wrongBeliefs: 0 });
    }),
);
