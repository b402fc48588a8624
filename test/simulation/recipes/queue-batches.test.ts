import assert from "node:assert/strict";
import { NoNodeError } from "@quorate/core";
import { Queue } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leftBehind } from "../support/left-behind.ts";
import { unlessUnknown } from "../support/outcomes.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, throughStorm } from "../support/storm.ts";

const jobs = Array.from({ length: 60 }, (_, index) => `j${index}`);
const options = { maxAttempts: Number.POSITIVE_INFINITY };

scenario("Queue with batched claims gives each item one holder at a time and acks it once", 5, async (world) => {
  const zookeeper = world.ensemble(quick);
  let isFull = false;
  const producer = world.process("producer", async () => {
    if (isFull) return;
    await using client = await connected(zookeeper);
    await new Queue<string>(client, "/queue").putMany(jobs);
    isFull = true;
  });
  await eventually(world, () => assert.ok(isFull));
  producer.kill();
  const holds = new Map(jobs.map((job) => [job, new Holds(world)]));
  const acked: string[] = [];
  const consume = async (name: string, queue: Queue<string>): Promise<void> => {
    for await (const item of queue.consume()) {
      // Equal durations keep the loops of a process in the same batches.
      await holds.get(item.value)?.act(name, item, { ms: 1_500 });
      const choice = Math.random();
      if (choice < 0.15) continue;
      await unlessUnknown(async () => {
        try {
          await item.ack({ with: (effects) => effects.create(choice < 0.3 ? "/missing/child" : `/${item.value}`) });
          acked.push(item.value);
        } catch (error) {
          if (!(choice < 0.3 && error instanceof NoNodeError)) throw error;
        }
      });
    }
  };
  for (const name of ["a", "b", "c"]) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const queue = new Queue<string>(client, "/queue", options);
      await Promise.all(Array.from({ length: 4 }, () => consume(name, queue)));
    });
  }
  await throughStorm(world);
  await eventually(world, () =>
    assert.deepEqual(leftBehind(zookeeper).toSorted(), jobs.map((job) => `/${job}`).toSorted()),
  );
  assert.equal(new Set(acked).size, acked.length, "acked twice");
  for (const held of holds.values()) {
    assert.deepEqual(held.clashes(), []);
    held.assertOrder();
  }
});
