import assert from "node:assert/strict";
import { IdGenerator, WorkerId } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { calmMs, eventually, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

scenario("a worker id has one holder at a time, and every client acquires one after the faults", 8, async (world) => {
  const zookeeper = world.ensemble(quick);
  const holdsById = [new Holds(world), new Holds(world)];
  const served = new Set<string>();
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      while (!isOver) {
        await using worker = await WorkerId.acquire(client, "/workers", { count: holdsById.length });
        const holds = holdsById[worker.id];
        assert.ok(holds !== undefined, "the id is out of range");
        await holds.act(name, worker);
        if (world.now > calmMs) served.add(name);
      }
      // The session stays open, so that a forgotten znode stays too.
      await pause(120_000);
    });
  }
  await throughStorm(world);
  await eventually(world, () => assert.deepEqual([...served].sort(), names));
  isOver = true;
  await leavesBehind(world, zookeeper, ["/workers"]);
  for (const holds of holdsById) {
    assert.deepEqual(holds.clashes(), []);
    holds.assertOrder();
  }
});

scenario("IdGenerator never returns an id twice, and continues after the faults", 8, async (world) => {
  const zookeeper = world.ensemble(quick);
  const seen = new Set<bigint>();
  const finished = new Set<string>();
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const generator = new IdGenerator(client, "/ids", { blockSize: 3 });
      let newest = 0n;
      do {
        const calls = Array.from({ length: 1 + Math.floor(Math.random() * 5) }, () =>
          generator.next({ timeoutMs: Number.POSITIVE_INFINITY }),
        );
        for (const id of await Promise.all(calls)) {
          assert.ok(id > newest, "the ids of one generator did not increase");
          assert.ok(!seen.has(id), "an id was returned twice");
          seen.add(id);
          newest = id;
        }
        await pause(500);
      } while (world.now < calmMs + 1_000);
      finished.add(name);
    });
  }
  await throughStorm(world);
  await eventually(world, () => assert.deepEqual([...finished].sort(), names));
});
