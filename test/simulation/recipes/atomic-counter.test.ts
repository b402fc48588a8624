import assert from "node:assert/strict";
import { AtomicCounter } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { unlessUnknown } from "../support/outcomes.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("AtomicCounter counts every confirmed increment exactly once", 10, async (world) => {
  const zookeeper = world.ensemble(quick);
  const after = new Set<bigint>();
  let attempts = 0;
  const ends = new Map<string, bigint>();
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const counter = new AtomicCounter(client, "/counter");
      let newest = 0n;
      while (world.now < storm.until) {
        attempts++;
        await unlessUnknown(async () => {
          const change = await counter.increment();
          assert.equal(change.after, change.before + 1n);
          assert.ok(change.after > newest, "the count decreased");
          assert.ok(!after.has(change.after), "counted twice");
          after.add(change.after);
          newest = change.after;
        });
        await pause(1_000);
        const now = await counter.get();
        assert.ok(now >= newest, "an older count after a newer one");
        newest = now;
      }
      ends.set(name, newest);
      // Read again after all processes have finished.
      while (ends.size < names.length) await pause(500);
      ends.set(name, await counter.get());
    });
  }
  await throughStorm(world);
  await eventually(world, () => {
    assert.deepEqual([...ends.keys()].sort(), names);
    assert.equal(new Set(ends.values()).size, 1, "they read different counts");
  });
  const [count = 0n] = ends.values();
  assert.ok(count >= after.size, "a confirmed increment is missing");
  assert.ok(count <= attempts, "an increment was counted twice");
});

scenario("ten counters that increment back to back take turns", 3, async (world) => {
  const zookeeper = world.ensemble(quick);
  const counts = Array.from({ length: 10 }, () => 0);
  let left = 600;
  let finished = 0;
  for (const index of counts.keys()) {
    world.process(`counter-${index}`, async () => {
      await using client = await connected(zookeeper);
      const counter = new AtomicCounter(client, "/counter");
      for (let count = 1; left-- > 0; counts[index] = count++) await counter.increment();
      finished++;
    });
  }
  await eventually(world, () => assert.equal(finished, counts.length));
  assert.ok(Math.max(...counts) < 500, `one counter starved the others: ${counts.join(", ")}`);
});
