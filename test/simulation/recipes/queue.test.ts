import assert from "node:assert/strict";
import { Queue } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { leftBehind } from "../support/left-behind.ts";
import { unlessUnknown } from "../support/outcomes.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const producers = ["p", "q"];

scenario("Queue acks each item exactly once, with its effects, and loses none under faults", 10, async (world) => {
  const zookeeper = world.ensemble(quick);
  const put = new Set<string>();
  const acked: string[] = [];
  const done = new Set<string>();
  for (const name of producers) {
    let starts = 0;
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const queue = new Queue<string>(client, "/queue", { maxAttempts: Number.POSITIVE_INFINITY });
      const start = ++starts;
      for (let i = 0; world.now < storm.until; i++) {
        const item = `${name}-${start}-${i}`;
        await unlessUnknown(async () => {
          await queue.put(item);
          put.add(item);
        });
        await pause(1_500);
      }
      done.add(name);
    });
  }
  for (const name of ["a", "b", "c"]) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      const queue = new Queue<string>(client, "/queue", { maxAttempts: Number.POSITIVE_INFINITY });
      for await (const item of queue.consume()) {
        await pause(1_000);
        await unlessUnknown(async () => {
          await item.ack({ with: (effects) => effects.create(`/${item.value}`) });
          acked.push(item.value);
        });
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => {
    assert.deepEqual([...done].sort(), producers);
    const left = leftBehind(zookeeper).map((path) => path.slice(1));
    // The queue is gone, and the effect of every item exists.
    assert.deepEqual(
      left.filter((path) => !/^[pq]-\d+-\d+$/.test(path)),
      [],
    );
    for (const item of [...put, ...acked]) assert.ok(left.includes(item), `${item} is not done`);
  });
  assert.equal(new Set(acked).size, acked.length, "acked twice");
});
