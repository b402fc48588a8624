import assert from "node:assert/strict";
import { ConfigWatcher } from "@quorate/config";
import { connected, quick } from "../support/connected.ts";
import { untilConfirmed } from "../support/outcomes.ts";
import { pause } from "../support/pause.ts";
import { releases } from "../support/releases.ts";
import { scenario } from "../support/scenario.ts";
import { storedValue } from "../support/stored-value.ts";
import { eventually, storm, throughStorm } from "../support/storm.ts";

for (const version of releases) {
  scenario(
    `ConfigWatcher never goes back to an older value, and all readers converge, on ZooKeeper ${version}`,
    5,
    async (world) => {
      const zookeeper = world.ensemble({ ...quick, version });
      const values = new Map<string, number>();
      for (const name of ["a", "b", "c"]) {
        world.process(name, async () => {
          await using client = await connected(zookeeper);
          await using config = await ConfigWatcher.open(client, "/config", { default: { size: 0 } });
          let last = 0n;
          for await (const { value, source, mzxid } of config.watch()) {
            if (source === "server") assert.ok(mzxid > last, "an older configuration after a newer one");
            last = mzxid;
            values.set(name, (value as { size: number }).size);
          }
        });
      }
      let written = 0;
      let isDone = false;
      world.process("writer", async () => {
        await using client = await connected(zookeeper);
        // The znode already exists if the writer was restarted.
        await untilConfirmed(() => client.create("/config", "")).catch(() => {});
        for (; world.now < storm.until; await pause(1_500)) {
          await client.set("/config", JSON.stringify({ size: ++written })).catch(() => {});
        }
        const size = ++written;
        await untilConfirmed(() => client.set("/config", JSON.stringify({ size })));
        isDone = true;
      });
      await throughStorm(world);
      await eventually(world, async () => {
        assert.ok(isDone, "nothing was written");
        const { size: last } = (await storedValue(zookeeper, "/config")) as { size: number };
        assert.deepEqual(Object.fromEntries(values), { a: last, b: last, c: last });
      });
    },
  );
}
