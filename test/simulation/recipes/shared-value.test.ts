import assert from "node:assert/strict";
import { SharedValue } from "@quorate/sync";
import { connected, quick } from "../support/connected.ts";
import { unlessUnknown } from "../support/outcomes.ts";
import { pause } from "../support/pause.ts";
import { releases } from "../support/releases.ts";
import { scenario } from "../support/scenario.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

const names = ["a", "b", "c"];

for (const version of releases) {
  scenario(
    `SharedValue loses no confirmed edit, and all watchers converge, on ZooKeeper ${version}`,
    5,
    async (world) => {
      const zookeeper = world.ensemble({ ...quick, version });
      const confirmed = new Set<string>();
      const followed = new Map<string, readonly string[]>();
      const done = new Set<string>();
      let updates = 0;
      for (const name of names) {
        world.process(name, async () => {
          const client = await connected(zookeeper);
          const shared = new SharedValue<string[]>(client, "/value", { initial: [] });
          const edit = (): Promise<void> =>
            unlessUnknown(async () => {
              const own = `${name}${++updates}`;
              await shared.edit((all) => [...all, own]);
              confirmed.add(own);
            });
          const write = async (): Promise<void> => {
            for (; world.now < storm.until; await pause(1_500)) await edit();
            await edit();
            done.add(name);
          };
          const follow = async (): Promise<void> => {
            let newest = 0n;
            for await (const state of shared.watch()) {
              if (state.kind !== "value" || state.mzxid === undefined) continue;
              assert.ok(state.mzxid >= newest, "an older value after a newer one");
              newest = state.mzxid;
              followed.set(name, state.value);
            }
          };
          await Promise.all([write(), follow()]);
        });
      }
      await throughStorm(world);
      await eventually(world, () => {
        assert.deepEqual([...done].sort(), names);
        const all = followed.get("a") ?? [];
        for (const name of names) assert.deepEqual(followed.get(name), all);
        for (const own of confirmed) assert.ok(all.includes(own), `${own} is missing`);
        assert.equal(new Set(all).size, all.length);
      });
    },
  );
}
