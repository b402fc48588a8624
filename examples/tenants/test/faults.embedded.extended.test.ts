import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { createTenant } from "../src/control-plane/admin.ts";
import { runSweeper } from "../src/control-plane/sweeper.ts";
import { configPath } from "../src/paths.ts";
import { shardOf } from "../src/worker/owner.ts";
import { runWorker } from "../src/worker/worker.ts";
import { connectQuietly, pathsWith, Recorder, remove } from "./support.ts";

const healthy = ["t-a", "t-b", "t-c", "t-d"];
/** Each healthy tenant shares its shard with a tenant that always fails. */
const failing = healthy.map((neighbour) => {
  for (let i = 0; ; i++) {
    const id = `${neighbour}-failing-${i}`;
    if (shardOf(id) === shardOf(neighbour)) return id;
  }
});

test("under faults, no tenant has two owners, a failing tenant delays no other, and removal leaves nothing", ({
  signal,
}) =>
  simulate({ runs: 3, signal }, async (world) => {
    const { connectString } = world.ensemble();
    const recorder = new Recorder();
    const admin = await connectQuietly(connectString);
    for (const id of failing) await createTenant(admin, id, { source: "broken", reportEverySeconds: 20 });
    for (const id of healthy) await createTenant(admin, id, { source: "orders", reportEverySeconds: 20 });
    for (const name of ["a", "b", "c"]) {
      world.process(name, async () => runWorker(await connectQuietly(connectString), recorder.backend(name)));
    }
    world.process("sweeper", async () => runSweeper(await connectQuietly(connectString), new AbortController().signal));

    world.faults({ until: "40s" });
    await world.run("80s");
    const calmSince = Date.now();
    await world.run("20s");
    expect(recorder.failuresAtMs).not.toEqual([]);
    for (const id of healthy) {
      // The source has an event every 500 ms.
      const count = recorder.eventsOf(id).filter(({ atMs }) => atMs >= calmSince).length;
      expect(count, `${id} is not delayed`).toBeGreaterThanOrEqual(36);
    }

    world.faults({ until: "130s" });
    for (const id of [...healthy, ...failing]) {
      // As a caller of the admin API does after a 503, check whether the tenant still exists, and retry.
      do {
        await remove(admin, id).catch(() => {});
        await world.run("1s");
      } while (await admin.exists(configPath(id)).catch(() => true));
    }
    await world.run("70s");
    expect(await pathsWith(admin, "/t-"), "nothing is left").toEqual([]);

    for (const id of healthy) {
      // With two owners, a lower token would follow a higher one, or two workers would use the same token.
      const events = recorder.eventsOf(id);
      const overlaps = events.filter(({ token, worker }, i) => {
        const previous = events[i - 1];
        return previous && (token < previous.token || (token === previous.token && worker !== previous.worker));
      });
      expect(overlaps, `${id} has one owner`).toEqual([]);
    }
  }));
