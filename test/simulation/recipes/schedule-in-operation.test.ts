import assert from "node:assert/strict";
import type { ConnectOptions } from "@quorate/core";
import { readSchedule, Schedule, type ScheduleOptions } from "@quorate/schedule";
import type { SimulatedProcess } from "@quorate/testing/simulation";
import { connected } from "../support/connected.ts";
import { type Deployment, destructive, operationsScenario } from "../support/deployment.ts";
import { pause } from "../support/pause.ts";
import { eventually } from "../support/storm.ts";

const names = ["a", "b", "c"];
const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

/** Clocks drift by 0.1%, and a sample of the server clock is used for 30 seconds. */
const driftMs = 100;

/** The start of a callback. Both times are simulation times. */
interface Run {
  readonly dueAt: number;
  readonly startedAt: number;
  /** Identifies the call of `run()`. */
  readonly caller: symbol;
}

interface Started {
  readonly runs: readonly Run[];
  readonly processes: readonly SimulatedProcess[];
  /** The true wall-clock time at which the simulation started. */
  readonly originMs: number;
}

function start(deployment: Deployment, options: ScheduleOptions, connectOptions?: ConnectOptions): Started {
  const { world } = deployment;
  const originMs = Date.now() - world.now;
  const runs: Run[] = [];
  const processes = names.map((id) =>
    deployment.process(
      id,
      (client) => {
        const caller = Symbol(id);
        return new Schedule(client, "/schedule", { id, ...options }).run(async ({ at }) => {
          runs.push({ dueAt: at.getTime() - originMs, startedAt: world.now, caller });
          await pause(400 * Math.random());
        });
      },
      connectOptions,
    ),
  );
  return { runs, processes, originMs };
}

function anyCatchUp(): ScheduleOptions {
  return { every: "1s", catchUp: Math.random() < 0.5 ? "all" : "latest" };
}

function assertNoneEarly(runs: readonly Run[]): void {
  assert.deepEqual(
    runs.filter(({ dueAt, startedAt }) => startedAt < dueAt - driftMs),
    [],
    "runs started early",
  );
}

/** A run may start again only in another call of `run()`, and only if a restore has undone its claim. */
function assertNoneRepeated({ losses }: Deployment, runs: readonly Run[]): void {
  for (const [index, run] of runs.entries()) {
    for (const first of runs.slice(0, index).filter(({ dueAt }) => dueAt === run.dueAt)) {
      assert.notEqual(first.caller, run.caller, `one call of run() repeated the run of ${run.dueAt}`);
      const wasUndone = losses.restores.some(
        ({ at, restoredTo = 0 }) => restoredTo < first.startedAt && run.dueAt <= at && at <= run.startedAt,
      );
      assert.ok(wasUndone, `the run of ${run.dueAt} started twice`);
    }
  }
}

function assertContinues({ world }: Deployment, runs: readonly Run[]): Promise<void> {
  const since = world.now;
  return eventually(world, () =>
    assert.ok(runs.filter(({ dueAt }) => dueAt > since).length >= 3, "the schedule has stopped"),
  );
}

operationsScenario("Schedule runs are not early, repeated or stopped, under clock steps", async (deployment) => {
  const { runs, processes } = start(deployment, anyCatchUp());
  if (Math.random() < 0.3) processes[0]?.setClockOffset(Math.random() < 0.5 ? dayMs : -dayMs);
  await deployment.storm(["clock-steps"]);
  assertNoneEarly(runs);
  await assertContinues(deployment, runs);
  assertNoneEarly(runs);
  assertNoneRepeated(deployment, runs);
});

operationsScenario("Schedule repeats no run when the servers' clocks step", async (deployment) => {
  const { runs } = start(deployment, { every: "1s" });
  await deployment.storm(["server-clock-steps"]);
  await deployment.world.run("5s");
  assertNoneRepeated(deployment, runs);
});

for (const [faults, kinds] of destructive) {
  operationsScenario(
    `Schedule repeats only runs whose claim a restore has undone, under ${faults}`,
    async (deployment) => {
      const { runs } = start(deployment, anyCatchUp());
      await deployment.storm(kinds);
      await deployment.restartRestoredSessions();
      await assertContinues(deployment, runs);
      assertNoneEarly(runs);
      assertNoneRepeated(deployment, runs);
    },
  );
}

operationsScenario(
  "Schedule keeps running on healthy processes while another is in a crash loop",
  async (deployment) => {
    const { world, zookeeper } = deployment;
    const sessionTimeoutMs = 10_000;
    const { runs, processes, originMs } = start(deployment, { every: "1s" }, { sessionTimeoutMs });
    await world.run(2_000 + 1_000 * Math.random());
    const since = world.now;
    processes[2]?.startCrashLoop(200 + 1_300 * Math.random());
    await world.run("20s");
    // A process that dies during a run blocks the schedule until its session ends, so that no two runs overlap.
    await using client = await connected(zookeeper);
    const history = (await readSchedule(client, "/schedule"))?.history ?? [];
    const blocks = history
      .filter(({ outcome }) => outcome === "interrupted" || outcome === "running")
      .map(({ at }) => at.getTime() - originMs);
    for (let dueAt = Math.ceil(since / 1_000) * 1_000; dueAt < since + 18_000; dueAt += 1_000) {
      const isBlocked = blocks.some((at) => at <= dueAt && dueAt <= at + sessionTimeoutMs + 2_000);
      const hasStarted = runs.some(({ startedAt }) => dueAt <= startedAt && startedAt < dueAt + 2_000);
      assert.ok(isBlocked || hasStarted, `no run started in the two seconds from ${dueAt}`);
    }
    assertNoneRepeated(deployment, runs);
  },
);

operationsScenario(
  'Schedule with catchUp "none" starts no run late after an outage or a pause',
  async (deployment) => {
    const { world, zookeeper } = deployment;
    const { runs, processes } = start(deployment, { every: "5m", catchUp: "none" }, { sessionTimeoutMs: 40_000 });
    await world.run(5_000 + 5 * minuteMs * Math.random());
    const isOutage = Math.random() < 0.5;
    if (isOutage) zookeeper.kill(1);
    else for (const process of processes) process.pause();
    await world.run(6 * minuteMs * Math.random());
    zookeeper.start(1);
    for (const process of processes) process.resume();
    const since = world.now;
    await world.run("6m");
    assert.deepEqual(
      runs.filter(({ dueAt, startedAt }) => startedAt > dueAt + minuteMs + driftMs),
      [],
      "runs started after the grace period",
    );
    assert.ok(
      runs.some(({ startedAt }) => startedAt > since),
      "the schedule has stopped",
    );
  },
  { members: 1, tickTimeMs: 4_000 },
);
