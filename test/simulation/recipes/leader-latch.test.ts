import assert from "node:assert/strict";
import { LeaderLatch } from "@quorate/leader";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario(
  "LeaderLatch has one leader at a time with increasing tokens, and observe() reports the leaders",
  10,
  async (world) => {
    const zookeeper = world.ensemble(quick);
    const holds = new Holds(world);
    let isOver = false;
    for (const name of names) {
      world.process(name, async () => {
        await using client = await connected(zookeeper);
        const latch = new LeaderLatch(client, "/leader", { id: name });
        for await (const term of latch.terms()) {
          await holds.act(name, term);
          if (isOver) break;
          await term.resign();
        }
      });
    }
    /** The leaders that were observed after the faults ended. */
    const seen = new Set<string | undefined>();
    let last: string | undefined = "nobody yet";
    world.process("observer", async () => {
      await using client = await connected(zookeeper);
      let newest = 0n;
      for await (const leader of new LeaderLatch(client, "/leader").observe()) {
        last = leader?.id;
        if (leader === undefined) continue;
        assert.ok(leader.fencingToken > newest, "an older leader after a newer one");
        newest = leader.fencingToken;
        if (world.now > storm.until) seen.add(leader.id);
      }
    });
    await throughStorm(world);
    await eventually(world, () => {
      holds.assertTurnOf(names);
      assert.notEqual(seen.size, 0, "the observer saw no leader");
    });
    isOver = true;
    await leavesBehind(world, zookeeper);
    await eventually(world, () => assert.equal(last, undefined));
    assert.deepEqual(holds.clashes(), []);
    holds.assertOrder();
  },
);
