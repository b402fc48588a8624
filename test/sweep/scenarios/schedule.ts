import {
  pauseSchedule,
  readSchedule,
  resumeSchedule,
  runCoordinator,
  Schedule,
  type ScheduledRun,
  triggerSchedule,
} from "@quorate/schedule";
import { expect } from "vitest";
import { sleep } from "../../support/sleep.ts";
import type { Scenario } from "../support/scenario.ts";
import { pair } from "../support/steps.ts";

const path = "/schedule";

export const scheduleScenarios: readonly Scenario[] = [
  {
    name: "Schedule.run()",
    start(scene) {
      const { runs, until, occupies, work } = scene;
      const [mine, theirs] = pair(scene, (client, id) => new Schedule(client, path, { every: "10s", id }));
      const started: number[] = [];
      const job = async (run: ScheduledRun): Promise<void> => {
        started.push(run.at.getTime());
        occupies("schedule", run);
        await work();
      };
      return async () => {
        const before = started.length;
        runs((call) => mine.run(job, call));
        await until(async () => {
          const history = started.length > before ? await theirs.history() : [];
          return history.some(({ at, outcome }) => outcome === "done" && started.includes(at.getTime(), before));
        });
        expect(new Set(started).size).toBe(started.length);
      };
    },
  },
  {
    name: "Schedule that another client triggers",
    suffers: (fault) => fault === "watches-throttled",
    start(scene) {
      const { other, runs, until } = scene;
      const [mine, theirs] = pair(scene, (client, id) => new Schedule(client, path, { every: "1d", id }));
      return async () => {
        let hasRun = false;
        runs((call) => mine.run(() => (hasRun = true), call));
        await until(async () => (await readSchedule(other, path)) !== undefined);
        // This creates the znode `control`. A watch on a missing znode does not depend on a zxid.
        await theirs.pause();
        await theirs.resume();
        await sleep(50);
        await theirs.trigger();
        const triggeredAt = performance.now();
        // After an expiry, the run may be recorded although the job has not started.
        await until(async () => hasRun || (await readSchedule(other, path))?.pendingTriggers?.length === undefined);
        // Without the watch event, the schedule finds the trigger only after a minute.
        expect(performance.now() - triggeredAt).toBeLessThan(40_000);
      };
    },
  },
  {
    name: "Schedule operator",
    // A restore removes runs from the history, which round 2 counts.
    suffers: (fault) => fault !== "restore",
    start(scene) {
      const { other, reads, writes, until, meanwhile } = scene;
      const [mine, theirs] = pair(scene, (client, id) => new Schedule(client, path, { every: "1d", id }));
      let triggered = 0;
      return async () => {
        meanwhile((call) => theirs.run((run) => run.triggered === true && triggered++, call));
        await until(async () => (await readSchedule(other, path)) !== undefined);
        await theirs.resume();
        await writes(
          (call) => mine.pause(call),
          () => theirs.isPaused(),
        );
        await reads(
          (call) => mine.isPaused(call),
          (isPaused) => expect(isPaused).toBe(true),
        );
        await writes(
          (call) => mine.resume(call),
          async () => !(await theirs.isPaused()),
        );
        const before = triggered;
        await writes(
          (call) => mine.trigger(call),
          async () => {
            await scene.work();
            return triggered - before + ((await readSchedule(other, path))?.pendingTriggers?.length ?? 0);
          },
        );
        await until(() => triggered > before);
        await reads(
          (call) => mine.history(call),
          (history) => expect(history).toHaveLength(triggered),
        );
        await reads(
          (call) => mine.dueAt(call),
          async (dueAt) => expect(dueAt).toEqual(await theirs.dueAt()),
        );
      };
    },
  },
  {
    name: "Schedule tool",
    samplesLateWrites: true,
    start({ client, other, reads, writes, until }) {
      const theirs = new Schedule(other, path, { every: "1d" });
      const triggers = async (): Promise<number> => (await readSchedule(other, path))?.pendingTriggers?.length ?? 0;
      return async (round) => {
        const stop = new AbortController();
        const running = theirs.run(() => {}, { signal: stop.signal });
        await until(async () => (await readSchedule(other, path)) !== undefined).finally(() => stop.abort());
        await running;
        if (round > 1) await theirs.resume();
        await writes(
          (call) => pauseSchedule(client, path, call),
          () => theirs.isPaused(),
        );
        await writes(
          (call) => resumeSchedule(client, path, call),
          async () => !(await theirs.isPaused()),
        );
        const before = await triggers();
        await writes(
          (call) => triggerSchedule(client, path, call),
          async () => (await triggers()) - before,
        );
        await reads(
          (call) => readSchedule(client, path, call),
          (stored) => expect(stored?.pendingTriggers).toHaveLength(before + 1),
        );
      };
    },
  },
  {
    name: "runCoordinator()",
    start(scene) {
      const [mine, theirs] = pair(scene, (client) => runCoordinator(client, "/cron"));
      return async () => {
        await scene.work();
        const key = `task:${new Date().toISOString()}`;
        expect(await scene.writes(() => mine.shouldRun(key))).toBe(true);
        scene.defer(() => scene.writes(() => mine.onComplete(key)));
        expect(await theirs.shouldRun(key)).toBe(false);
      };
    },
  },
];
