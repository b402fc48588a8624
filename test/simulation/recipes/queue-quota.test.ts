import assert from "node:assert/strict";
import { Queue } from "@quorate/sync";
import { setHardQuota } from "../../support/servers/hard-quota.ts";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leftBehind } from "../support/left-behind.ts";
import { unlessUnknown } from "../support/outcomes.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, throughStorm } from "../support/storm.ts";

const jobs = ["j1", "j2", "j3", "j4", "j5", "j6", "j7", "j8"];
const options = { maxAttempts: Number.POSITIVE_INFINITY };

scenario("Queue drains beyond a hard quota, and each item has one holder at a time", 5, async (world) => {
  const zookeeper = world.ensemble({ ...quick, enforceQuota: true });
  let isFull = false;
  const producer = world.process("producer", async () => {
    if (isFull) return;
    await using client = await connected(zookeeper);
    await new Queue<string>(client, "/queue").putMany(jobs);
    // Consumers switch to ephemeral claims when the queue has shrunk.
    await setHardQuota(client, "/queue", { count: 8 });
    isFull = true;
  });
  await eventually(world, () => assert.ok(isFull));
  producer.kill();
  const holds = new Map(jobs.map((job) => [job, new Holds(world)]));
  const acked: string[] = [];
  for (const name of ["a", "b", "c"]) {
    world.process(name, async () => {
      await using client = await connected(zookeeper);
      for await (const item of new Queue<string>(client, "/queue", options).consume()) {
        await holds.get(item.value)?.act(name, item, { ms: 6_000 * Math.random() });
        await unlessUnknown(async () => {
          await item.ack({ with: (effects) => effects.create(`/${item.value}`) });
          acked.push(item.value);
        });
      }
    });
  }
  await throughStorm(world);
  await eventually(world, () => {
    const left = leftBehind(zookeeper).filter((path) => !path.startsWith("/zookeeper"));
    assert.deepEqual(
      left.toSorted(),
      jobs.map((job) => `/${job}`),
    );
  });
  assert.equal(new Set(acked).size, acked.length, "acked twice");
  for (const held of holds.values()) {
    assert.deepEqual(held.clashes(), []);
    held.assertOrder();
  }
});
