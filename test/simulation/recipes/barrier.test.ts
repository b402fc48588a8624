import assert from "node:assert/strict";
import { Barrier } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("nobody passes a barrier while it stands, and everybody once it is gone", 40, async (world) => {
  const zookeeper = world.ensemble(quick);
  /** When it surely stood: from the answer to `set()` until `remove()` was asked for. */
  let standsSince: number | undefined;
  /** After the faults. */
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
    // The process that restarts the job takes its barrier away.
    standsSince = undefined;
    await written(barrier.remove());
    while (!isOver) {
      await pause(1_000);
      await written(barrier.set());
      standsSince = world.now;
      await pause(2_000);
      standsSince = undefined;
      await written(barrier.remove());
    }
  });
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const barrier = new Barrier(client, "/barrier");
      while (!isOver) {
        const askedAt = world.now;
        await barrier.wait();
        // It was open at some moment since it was asked for.
        assert.ok(standsSince === undefined || standsSince > askedAt, "passed a barrier that stood");
        if (askedAt > storm.until) passed.add(name);
        await pause(700);
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => assert.deepEqual([...passed].sort(), names));
  isOver = true;
  await leavesBehind(world, zookeeper);
});
