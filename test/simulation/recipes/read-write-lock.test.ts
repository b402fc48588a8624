import assert from "node:assert/strict";
import { ReadWriteLock } from "@quorate/lock";
import { connected, quick } from "../support/connected.ts";
import { type Hold, Holds } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c", "d"];

scenario("a read-write lock admits many readers or one writer, and no client starves", 10, async (world) => {
  const zookeeper = world.ensemble(quick);
  const holds = new Holds(world);
  const writers = new Set<bigint>();
  let isOver = false;
  for (const name of names) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const lock = new ReadWriteLock(client, "/lock");
      while (!isOver) {
        if (Math.random() < 0.6) {
          await using reader = await lock.read.acquire();
          await holds.act(name, reader);
        } else {
          await using writer = await lock.write.acquire();
          writers.add(writer.fencingToken);
          await holds.act(name, writer);
        }
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => holds.assertTurnOf(names));
  isOver = true;
  await leavesBehind(world, zookeeper);
  const isReader = ({ token }: Hold): boolean => !writers.has(token);
  assert.deepEqual(
    holds.clashes((hold, others) => [hold, ...others].every(isReader)),
    [],
  );
});
