import assert from "node:assert/strict";
import { QuorateError } from "@quorate/core";
import { DoubleBarrier } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("DoubleBarrier members enter together and keep completing rounds", 8, async (world) => {
  const zookeeper = world.ensemble(quick);
  /**
   * Each restart counts as a separate process: one that was killed while waiting is a member until its session ends.
   */
  const asked = new Set<symbol>();
  /** The number of rounds without lost members after the faults ended. */
  const rounds = new Map(names.map((name) => [name, 0]));
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      const self = Symbol(name);
      await using client = await connected(zookeeper);
      const gate = new DoubleBarrier(client, "/gate", { members: names.length, id: name });
      while (!isOver) {
        asked.add(self);
        const stay = await gate.enter({ timeoutMs: 4_000 }).catch(unlessTimedOut);
        if (stay === undefined) continue;
        assert.ok(asked.size >= names.length, "entered before all members had arrived");
        await pause(700);
        try {
          stay.assertHeld();
          const { members, lost, unknown } = await gate.leave();
          assert.ok(members >= names.length, "too few members");
          assert.deepEqual(unknown, []);
          for (const id of lost) assert.ok(names.includes(id), `${id} is not a member`);
          if (world.now > storm.until && lost.length === 0) rounds.set(name, (rounds.get(name) ?? 0) + 1);
        } catch (error) {
          if (!QuorateError.isQuorateError(error) || !["LEASE_LOST", "ROUND_UNKNOWN"].includes(error.code)) throw error;
        }
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => {
    for (const [name, count] of rounds) assert.ok(count >= 3, `${name} completed ${count} rounds`);
  });
  isOver = true;
  await leavesBehind(world, zookeeper);
});

function unlessTimedOut(error: unknown): undefined {
  if (!QuorateError.isQuorateError(error) || error.code !== "TIMEOUT") throw error;
}
