import assert from "node:assert/strict";
import { Barrier } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("Barrier blocks all waiters while it is set, and releases them after it is removed", 10, async (world) => {
  const zookeeper = world.ensemble(quick);
  /** Set while the barrier certainly exists: from the response to `set()` until the call of `remove()`. */
  let setSince: number | undefined;
  /** The processes that passed after the faults ended. */
  const passed = new Set<string>();
  let isOver = false;
  let isWriting = false;
  const written = async (writing: Promise<void>): Promise<void> => {
    isWriting = true;
    await writing;
    isWriting = false;
  };
  world.process("migration", async () => {
    // The last request of a process that was killed may arrive for as long as its session lives.
    if (isWriting) await new Promise((resolve) => setTimeout(resolve, 6_000));
    await using client = await connected(zookeeper);
    const barrier = new Barrier(client, "/barrier");
    // A restarted job first removes the barrier that it may have left.
    setSince = undefined;
    await written(barrier.remove());
    while (!isOver) {
      await pause(1_000);
      await written(barrier.set());
      setSince = world.now;
      await pause(2_000);
      setSince = undefined;
      await written(barrier.remove());
    }
  });
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const barrier = new Barrier(client, "/barrier");
      while (!isOver) {
        const calledAt = world.now;
        await barrier.wait();
        // The barrier must have been open at some time since the call.
        assert.ok(setSince === undefined || setSince > calledAt, "passed a barrier that was set");
        if (calledAt > storm.until) passed.add(name);
        await pause(700);
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => assert.deepEqual([...passed].sort(), names));
  isOver = true;
  await leavesBehind(world, zookeeper);
});
