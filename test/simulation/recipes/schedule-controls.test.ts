import assert from "node:assert/strict";
import { QuorateError } from "@quorate/core";
import { readSchedule, Schedule, type ScheduledRun, type StoredSchedule } from "@quorate/schedule";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { pause } from "../support/pause.ts";
import { scenario } from "../support/scenario.ts";
import { calmMs, eventually, throughStorm } from "../support/storm.ts";

const path = "/schedule";
const everyMs = 1_000;
const dayMs = 86_400_000;

scenario(
  "Schedule skips exactly the paused runs, executes each trigger once, and limits reruns",
  { runs: 5, seed: 5 },
  async (world) => {
    const zookeeper = world.ensemble(quick);
    const maxReruns = Math.floor(3 * Math.random());
    const options = {
      every: `${everyMs}ms`,
      catchUp: "all",
      historyLimit: 1_000,
      maxReruns,
      runTimeoutMs: 400,
    } as const;
    const holds = new Holds(world);
    const started: string[] = [];
    const keyOf = ({
      at,
      triggered,
    }: Pick<ScheduledRun, "at"> & { readonly triggered?: boolean | undefined }): string =>
      `${triggered === true ? "triggered" : "scheduled"} ${at.getTime()}`;
    for (const id of ["a", "b", "c"]) {
      world.process(id, async () => {
        await using client = await connected(zookeeper);
        await new Schedule(client, path, { id, ...options }).run(async (run) => {
          started.push(keyOf(run));
          await holds.act(id, run, { ms: 600 * Math.random() ** 2 });
        });
      });
    }

    let calls = 0;
    const confirmed: string[] = [];
    let isResumed = false;
    const operator = world.process("operator", async () => {
      await using client = await connected(zookeeper);
      const schedule = new Schedule(client, path, options);
      const trigger = async (): Promise<void> => {
        calls++;
        confirmed.push(keyOf({ at: await schedule.trigger(), triggered: true }));
      };
      const actions = [trigger, trigger, () => schedule.pause(), () => schedule.resume()];
      while (world.now < calmMs) {
        await actions[Math.floor(actions.length * Math.random())]?.().catch((error: unknown) => {
          if (!QuorateError.isQuorateError(error)) throw error;
        });
        await pause(1_000 * Math.random());
      }
      await pause(3_000);
      await schedule.resume();
      isResumed = true;
    });
    operator.setClockOffset(Math.random() < 0.5 ? dayMs : -dayMs);
    await throughStorm(world);
    await eventually(world, () => assert.ok(isResumed));

    let stored: StoredSchedule | undefined;
    let pauses: { readonly from: number; readonly to: number }[] = [];
    world.process("reader", async () => {
      await using client = await connected(zookeeper);
      const since = Date.now();
      let found: StoredSchedule | undefined;
      do {
        await pause(500);
        found = await readSchedule(client, path);
      } while (found?.pendingTriggers !== undefined || !found?.history.some(({ at }) => at.getTime() > since));
      if (await client.exists(`${path}/control`)) {
        const { data, stat } = await client.get(`${path}/control`);
        const revive = (key: string, value: string): unknown => {
          if (key !== "from" && key !== "to") return value;
          return value === "mtime" ? Number(stat.mtime) : Date.parse(value);
        };
        ({ pauses } = JSON.parse(Buffer.from(data ?? []).toString(), revive));
      }
      stored = found;
    });
    await eventually(world, () => assert.ok(stored !== undefined, "the schedule has stopped"));
    const history = stored?.history.toReversed() ?? [];

    const scheduled = history.filter(({ triggered }) => triggered !== true);
    const times = [...new Set(scheduled.map(({ at }) => at.getTime()))];
    assert.deepEqual(
      times,
      times.map((_, index) => (times[0] as number) + index * everyMs),
      "a scheduled run is missing",
    );
    for (const record of scheduled) {
      const at = record.at.getTime();
      if (pauses.some(({ from, to }) => from === at || to === at)) continue;
      const isPaused = pauses.some(({ from, to }) => from < at && at < to);
      assert.equal(record.outcome === "skipped", isPaused, `${keyOf(record)} is ${record.outcome}`);
      assert.ok(!isPaused || !started.includes(keyOf(record)), `${keyOf(record)} started during a pause`);
    }
    const triggered = new Set(history.filter((record) => record.triggered).map(keyOf));
    assert.deepEqual(
      confirmed.filter((key) => !triggered.has(key)),
      [],
      "a trigger was lost",
    );
    assert.ok(triggered.size <= calls, "a trigger was applied twice");
    for (const key of new Set(history.map(keyOf))) {
      const attempts = history.filter((record) => keyOf(record) === key);
      assert.ok(attempts.length <= 1 + maxReruns, `${key} has ${attempts.length} attempts`);
      assert.ok(started.filter((other) => other === key).length <= 1 + maxReruns, `${key} started too often`);
    }
    for (const record of history) {
      if (record.outcome === "failed") assert.match(record.error ?? "", /timed out after 400 ms/);
    }
    assert.deepEqual(holds.clashes(), []);
    holds.assertOrder();
  },
);
