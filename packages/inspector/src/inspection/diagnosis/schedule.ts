import { joinPath } from "@quorate/core/internal";
import { decodeSchedule, firstPendingRun } from "@quorate/schedule";
import { command } from "../../advice.ts";
import type { ScheduleItem } from "../../view.ts";
import { memoize } from "../layouts/memoize.ts";
import type { Condition, DiagnosisContext } from "./condition.ts";

/** The cron parser is very slow on long expressions. */
const maxCronLength = 200;

const pendingMsOf = memoize(({ data }) => firstPendingRun(data)?.getTime());

export function failedRun({ path, past, external }: ScheduleItem): Condition[] {
  const ended = past.filter(({ outcome }) => outcome !== "running" && outcome !== "skipped");
  const [last] = ended;
  if (last?.outcome !== "failed" && last?.outcome !== "interrupted") return [];
  const isInterrupted = last.outcome === "interrupted";
  const lastSuccess = ended.findIndex(({ outcome }) => outcome !== "failed" && outcome !== "interrupted");
  // A node-cron task cannot be triggered.
  const trigger = external === true ? [] : [" After a fix, ", command(["schedule", "trigger", path]), " starts a run."];
  return [
    {
      code: "schedule-run-failed",
      count: lastSuccess === -1 ? ended.length : lastSuccess,
      summary: "last run failed",
      message: `last run ${isInterrupted ? "was interrupted" : "failed"} on ${last.by}`,
      advice: ["Read the history with ", command(["schedule", path]), ".", ...trigger],
      // A run that ends during a scan looks interrupted.
      ...(isInterrupted && { fingerprint: String(last.atMs) }),
    },
  ];
}

export function lateSchedule({ path, participants }: ScheduleItem, context: DiagnosisContext): Condition[] {
  const { tree, thresholds, nowMs } = context;
  const state = tree.get(joinPath(path, "state"));
  const stored = state && decodeSchedule(state.data, tree.children(path), tree.get(joinPath(path, "control")));
  // The processes of a node-cron task have no znodes between runs, and its times are not stored.
  if (state === undefined || stored?.timetable === undefined) return [];
  const { timetable, pausedAt, pendingTriggers = [], history } = stored;
  const hasTimes = pausedAt === undefined && (timetable.cron?.length ?? 0) <= maxCronLength;
  const scheduledMs = (hasTimes ? pendingMsOf(state) : undefined) ?? Number.POSITIVE_INFINITY;
  const dueMs = Math.min(scheduledMs, ...pendingTriggers.map((at) => at.getTime()));
  if (dueMs === Number.POSITIVE_INFINITY) return [];
  const fingerprint = String(state.stat.mzxid);
  if (participants.length === 0) {
    const isDue = dueMs <= nowMs;
    return [
      {
        code: "schedule-no-processes",
        summary: "no processes",
        message: isDue ? "no process runs this schedule, and a run is overdue" : "no process runs this schedule",
        advice: ["Start a process that runs it. If it is no longer needed, pause it or delete its path."],
        ...(isDue && { sinceMs: dueMs }),
        fingerprint,
      },
    ];
  }
  const last = history.find(({ startedAt }) => startedAt !== undefined);
  const isRunning = last?.outcome === "running";
  // A schedule that works through missed runs is making progress.
  const waitingMs = Math.max(dueMs, (last?.endedAt ?? last?.startedAt)?.getTime() ?? 0);
  return [
    {
      code: "schedule-overdue",
      summary: "overdue",
      message: isRunning
        ? `a run is overdue, because ${last.by} has not finished the previous one`
        : "a run is overdue",
      advice: isRunning
        ? ["Check whether that run is stuck. The option runTimeoutMs limits the duration of a run."]
        : pausedAt !== undefined && last?.outcome === "interrupted"
          ? [
              "The pause may hold back an interrupted run, which goes first. Fix its cause, then resume or trigger again.",
            ]
          : ["Check the log of the schedule's first process, and restart it if it is stuck."],
      sinceMs: dueMs,
      fromMs: waitingMs + thresholds.overdueAfterMs,
      fingerprint,
    },
  ];
}
