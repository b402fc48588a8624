import assert from "node:assert/strict";
import { type RunRecord, readSchedule, Schedule, type ScheduledRun, type ScheduleOptions } from "@quorate/schedule";
import type { World } from "@quorate/testing/simulation";
import { connected, quick } from "../support/connected.ts";
import { Holds } from "../support/holds.ts";
import { leavesBehind } from "../support/left-behind.ts";
import { scenario } from "../support/scenario.ts";
import { calmMs, eventually, throughStorm } from "../support/storm.ts";

const everyMs = 2_000;

/** The initial clock offset of each process. */
const clocksAheadMs = { a: 0, b: 3_100, c: 7_000 };

scenario("Schedule starts each run once and records every run, despite clock offsets", 10, async (world) => {
  const { started, ended, holds, history } = await play(world, { catchUp: "all", historyLimit: 1_000 });
  assert.deepEqual(duplicates(started), [], "started twice");
  assertGapless(history);
  assertAccurate(history, { started, ended });
  assert.deepEqual(holds.clashes(), []);
  holds.assertOrder();
});

scenario(
  "Schedule with onInterrupted rerun eventually completes every run, and never runs two concurrently",
  10,
  async (world) => {
    const policy = { catchUp: "all", onInterrupted: "rerun", historyLimit: 1_000 } as const;
    const { started, ended, holds, history } = await play(world, policy);
    assertGapless(history);
    assertAccurate(history, { started, ended });
    const undone = history.filter(({ at }) => !ended.includes(at.getTime()));
    assert.deepEqual(undone, [], "was not done");
    assert.deepEqual(holds.clashes(), []);
    holds.assertOrder();
  },
);

interface Played {
  /** The scheduled times of the callbacks that started, and of those that finished. */
  readonly started: readonly number[];
  readonly ended: readonly number[];
  readonly holds: Holds;
  /** Oldest first. */
  readonly history: readonly RunRecord[];
}

/** Runs a schedule on three processes under random faults. */
async function play(world: World, options: ScheduleOptions): Promise<Played> {
  const zookeeper = world.ensemble(quick);
  const holds = new Holds(world);
  const started: number[] = [];
  const ended: number[] = [];
  let isOver = false;
  for (const [name, aheadMs] of Object.entries(clocksAheadMs)) {
    const process = world.process(name, async () => {
      while (world.now < 100) await new Promise((resolve) => setTimeout(resolve, 1));
      await using client = await connected(zookeeper);
      const schedule = new Schedule(client, "/schedule", { every: `${everyMs}ms`, id: name, ...options });
      const stop = new AbortController();
      const timer = setInterval(() => {
        if (isOver) stop.abort();
      }, 100);
      const work = async (run: ScheduledRun): Promise<void> => {
        started.push(run.at.getTime());
        await holds.act(name, run);
        run.assertHeld();
        ended.push(run.at.getTime());
      };
      await schedule.run(work, { signal: stop.signal });
      clearInterval(timer);
    });
    process.setClockRate(1 + aheadMs / 100);
    world.at("100ms", () => process.setClockRate(1));
  }
  await throughStorm(world);
  await eventually(world, () => {
    holds.assertTurnOf(Object.keys(clocksAheadMs));
    assert.ok(world.now > calmMs + 10_000);
  });
  isOver = true;
  await leavesBehind(world, zookeeper, ["/schedule/state"]);
  let history: readonly RunRecord[] = [];
  world.process("reader", async () => {
    await using client = await connected(zookeeper);
    history = (await readSchedule(client, "/schedule"))?.history.toReversed() ?? [];
  });
  await eventually(world, () => assert.notEqual(history.length, 0));
  return { started, ended, holds, history };
}

function duplicates(times: readonly number[]): readonly number[] {
  return times.filter((time, index) => times.indexOf(time) !== index);
}

/** Checks that no scheduled time is missing between the first and the last. */
function assertGapless(history: readonly RunRecord[]): void {
  const times = [...new Set(history.map(({ at }) => at.getTime()))];
  const [first = 0] = times;
  assert.deepEqual(
    times,
    times.map((_, index) => first + index * everyMs),
  );
  // Only the runs after the faults are certain: there may have been no quorum before.
  assert.ok(times.length >= 4, `only ${times.length} runs`);
}

/** Checks that the history matches what the callbacks did. */
function assertAccurate(history: readonly RunRecord[], { started, ended }: Pick<Played, "started" | "ended">): void {
  const recorded = new Set(history.map(({ at }) => at.getTime()));
  assert.deepEqual(
    started.filter((time) => !recorded.has(time)),
    [],
    "a run started but is not in the history",
  );
  for (const { at, outcome } of history) {
    assert.ok(outcome === "done" || outcome === "interrupted", `${at.toISOString()} is recorded as ${outcome}`);
    if (outcome === "done") assert.ok(ended.includes(at.getTime()), `${at.toISOString()} was not done`);
  }
}
