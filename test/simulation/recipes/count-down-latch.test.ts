import assert from "node:assert/strict";
import { CountDownLatch } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { pause } from "../support/pause.ts";
import { releases } from "../support/releases.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const shards = ["a", "b", "c", "d"];
const waiters = ["v", "w"];

for (const version of releases) {
  scenario(
    `CountDownLatch opens only after all count-downs, and releases every waiter, on ZooKeeper ${version}`,
    8,
    async (world) => {
      const zookeeper = world.ensemble({ ...quick, version });
      const begun = new Set<string>();
      const passed = new Set<string>();
      const wait = async (name: string, latch: CountDownLatch): Promise<void> => {
        await latch.wait();
        assert.deepEqual([...begun].sort(), shards);
        passed.add(name);
      };
      for (const name of shards) {
        world.process(name, async () => {
          await using client = await connected(zookeeper);
          const latch = new CountDownLatch(client, "/latch", { count: shards.length });
          await pause(storm.until);
          begun.add(name);
          // A restarted process counts down again, but each id counts only once.
          await latch.countDown({ id: name });
          await wait(name, latch);
        });
      }
      for (const name of waiters) {
        world.process(name, async () => {
          await using client = await connected(zookeeper);
          await wait(name, new CountDownLatch(client, "/latch", { count: shards.length }));
        });
      }
      await throughStorm(world);
      await eventually(world, () => assert.deepEqual([...passed].sort(), [...shards, ...waiters]));
    },
  );
}
