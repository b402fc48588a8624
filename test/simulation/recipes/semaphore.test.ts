import assert from "node:assert/strict";
import { Semaphore } from "@quorate/lock";
import { connected, quick } from "../support/connected.ts";
import { type Hold, Holds } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c", "d"];
const limit = 3;

scenario("a semaphore never exceeds its limit, and all permits are available after the faults", 10, async (world) => {
  const zookeeper = world.ensemble(quick);
  const holds = new Holds(world);
  const hadAll = new Set<string>();
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const semaphore = new Semaphore(client, "/semaphore", { limit });
      while (!isOver) {
        const permits = Math.random() < 0.3 ? 2 : 1;
        await using lease = await semaphore.acquire({ permits });
        await holds.act(name, lease, { permits });
      }
      // Check that no permit has leaked.
      await using all = await semaphore.acquire({ permits: limit });
      await holds.act(name, all, { permits: limit });
      hadAll.add(name);
    });
  }
  await throughStorm(world);
  await eventually(world, () => holds.assertTurnOf(names));
  isOver = true;
  await eventually(world, () => assert.deepEqual([...hadAll].sort(), names));
  await leavesBehind(world, zookeeper);
  const permitsOf = (all: readonly Hold[]): number => all.reduce((sum, { permits }) => sum + permits, 0);
  assert.deepEqual(
    holds.clashes((hold, others) => permitsOf([hold, ...others]) <= limit),
    [],
  );
});
