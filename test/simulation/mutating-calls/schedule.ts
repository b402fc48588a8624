import type { Client } from "@quorate/core";
import {
  pauseSchedule,
  type RunCoordinator,
  resumeSchedule,
  runCoordinator,
  Schedule,
  triggerSchedule,
} from "@quorate/schedule";
import { isDefined, path, type Row, rowsOf, type Scene } from "./row.ts";

export const scheduleOf = (client: Client) =>
  new Schedule(client, path, { cron: "0 3 1 1 *", timeZone: "UTC", id: "s" });

/** Runs a schedule for a while, which also stores it. Returns the number of runs. */
export async function runFor(schedule: Schedule, durationMs: number): Promise<number> {
  const stop = new AbortController();
  let runs = 0;
  setTimeout(() => stop.abort(), durationMs);
  await schedule.run(() => void runs++, { signal: stop.signal });
  return runs;
}

const pause = (schedule: Schedule) => schedule.pause();
const shouldRun = (coordinator: RunCoordinator, s: Scene & { key: string }) => coordinator.shouldRun(s.key);

export const scheduleRows: readonly Row[] = [
  ...rowsOf<Schedule>({ make: scheduleOf, before: (a) => runFor(a, 30), warm: (b) => b.isPaused() }, [
    { name: "Schedule.pause() after resume()", before: pause, write: (a) => a.resume(), call: pause },
    { name: "Schedule.resume() after pause()", write: pause, call: (b) => b.resume() },
    { name: "Schedule.trigger() after trigger()", write: (a) => a.trigger(), call: (b) => b.trigger().then(isDefined) },
    { name: "Schedule.run() after trigger()", write: (a) => a.trigger(), call: (b) => runFor(b, 3_000) },
    {
      name: "pauseSchedule() after the first pause()",
      before: undefined,
      write: pause,
      call: (_, s) => pauseSchedule(s.clientB, path),
    },
    { name: "resumeSchedule() after pause()", write: pause, call: (_, s) => resumeSchedule(s.clientB, path) },
    {
      name: "triggerSchedule() after pause()",
      write: pause,
      call: (_, s) => triggerSchedule(s.clientB, path).then(isDefined),
    },
  ]),
  ...rowsOf<RunCoordinator, { key: string }>({ make: (client) => runCoordinator(client, path) }, [
    {
      name: "RunCoordinator.shouldRun() after A's claim",
      before: (_, s) => (s.key = `task:${new Date().toISOString()}`),
      write: shouldRun,
      call: shouldRun,
    },
  ]),
];
