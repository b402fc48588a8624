import { type ScheduleSpec, type Times, tryTimesOf } from "./spec.ts";
import { notStarted, withStart } from "./started.ts";
import { isRunning, markInterrupted, type ScheduleState, type StoredRun } from "./state.ts";
import { instant } from "./wall-clock.ts";

/** What a schedule does with runs that are late, overlap or are interrupted. */
export interface MisfirePolicy {
  /**
   * The policy for runs that could not start on time. Default `latest`.
   *
   * - `none`: skips a run that is more than 60 seconds late, or was due before `runStep()` was called.
   * - `latest`: executes only the most recent missed run.
   * - `all`: executes all missed runs in sequence, oldest first.
   */
  readonly catchUp: "none" | "latest" | "all";
  /**
   * The policy for runs that become due while another run is in progress. Runs never execute concurrently. Default
   * `wait`.
   *
   * - `wait`: treats them as missed runs after the current run has ended, so `catchUp` applies.
   * - `skip`: skips them.
   */
  readonly onOverlap: "wait" | "skip";
  /**
   * The policy for a run whose process died or lost its lease before the callback finished. Default `skip`.
   *
   * - `skip`: does not repeat the run.
   * - `rerun`: repeats the run before any other.
   */
  readonly onInterrupted: "skip" | "rerun";
}

/** The schedule's settings in this process. */
export interface ScheduleSettings extends MisfirePolicy {
  readonly timetable: ScheduleSpec;
  /** The number of runs that the history keeps. */
  readonly historyLimit: number;
}

/** The settings and the situation of the process that holds the schedule's lease. */
export interface StepContext extends ScheduleSettings {
  /** The server time at which the process joined the schedule. */
  readonly since: number;
  /** The current server time. */
  readonly now: number;
  /** The id of the process. */
  readonly by: string;
  /** The name of the lease's znode. */
  readonly run: string;
}

export type Step =
  /** There is nothing to do before this time, which may be Infinity. */
  | { readonly kind: "wait"; readonly until: number }
  /** Nothing runs, but the state must be written to record skipped runs or a new spec. */
  | { readonly kind: "note"; readonly state: ScheduleState }
  /** The run starts after the state that records it has been written. */
  | { readonly kind: "run"; readonly at: Date; readonly state: ScheduleState };

/**
 * With `catchUp: "none"`, the longest delay after which a run still starts. It covers a leader election or a session
 * timeout.
 */
const graceMs = 60_000;

/** Decides the next step of the lease holder. The previous holder is gone by now. */
export function nextStep(found: ScheduleState, context: StepContext): Step {
  const last = found.fires.findLast(({ outcome }) => outcome !== "skipped");
  const state = { ...found, fires: found.fires.map(markInterrupted) };
  if (last !== undefined && isRunning(last) && context.onInterrupted === "rerun")
    return runStep(last.at, state, context);

  const settled = found.settledUntil.getTime();
  const isSameSpec = JSON.stringify(found.timetable) === JSON.stringify(context.timetable);
  // A different stored spec applies up to the time at which a process with the new spec joined.
  const end = isSameSpec ? context.now : Math.min(context.now, context.since);
  const times = pendingTimes(found);
  const first = times?.after(settled);
  if (times === undefined || first === undefined || first > end) {
    if (isSameSpec) return { kind: "wait", until: first ?? Number.POSITIVE_INFINITY };
    const settledUntil = instant(Math.max(settled, end));
    return { kind: "note", state: { ...state, timetable: context.timetable, settledUntil } };
  }

  const at = chooseRun({ times, first, end, fires: found.fires }, context);
  const missed = skippedRuns(times, { after: settled, before: at ?? end + 1 }, context);
  const next = { ...state, settledUntil: instant(at ?? end), fires: trimHistory([...state.fires, ...missed], context) };
  if (at === undefined) return { kind: "note", state: next };
  return runStep(instant(at), { ...next, started: withStart(found.started ?? [], times.all, at) }, context);
}

function runStep(at: Date, state: ScheduleState, context: StepContext): Step {
  const record: StoredRun = {
    at,
    by: context.by,
    startedAt: instant(context.now),
    outcome: "running",
    run: context.run,
  };
  return { kind: "run", at, state: { ...state, fires: trimHistory([...state.fires, record], context) } };
}

function trimHistory(fires: readonly StoredRun[], { historyLimit }: StepContext): StoredRun[] {
  return fires.slice(-historyLimit);
}

/** The times of the stored spec that have not started, and `all` its times. Undefined if there is no readable spec. */
export function pendingTimes({ timetable, started = [] }: ScheduleState): (Times & { all: Times }) | undefined {
  const all = timetable && tryTimesOf(timetable);
  return all && { ...notStarted(all, started), all };
}

interface DueRuns {
  readonly times: Times;
  /** The oldest run that is due. */
  readonly first: number;
  readonly end: number;
  readonly fires: readonly StoredRun[];
}

/** Picks the due run that starts now, if any. */
function chooseRun(
  { times, first, end, fires }: DueRuns,
  { catchUp, onOverlap, since, now }: StepContext,
): number | undefined {
  const endOfOther = (at: number): number | undefined =>
    fires
      .find(({ startedAt, endedAt }) => startedAt && endedAt && startedAt.getTime() < at && at <= endedAt.getTime())
      ?.endedAt?.getTime();
  if (catchUp !== "all") {
    const latest = times.upTo(end) ?? first;
    const isOverlap = endOfOther(latest) !== undefined;
    if (catchUp === "latest") return isOverlap && onOverlap === "skip" ? undefined : latest;
    return isOverlap || latest < since || now - latest > graceMs ? undefined : latest;
  }
  let at: number | undefined = first;
  while (onOverlap === "skip" && at !== undefined) {
    const ended = endOfOther(at);
    if (ended === undefined) break;
    at = times.after(ended);
  }
  return at !== undefined && at <= end ? at : undefined;
}

/** The records of the runs that are skipped between two times: the most recent ones, up to the history limit. */
function skippedRuns(
  times: Times,
  between: { readonly after: number; readonly before: number },
  context: StepContext,
): StoredRun[] {
  const fires: StoredRun[] = [];
  for (let at = times.upTo(between.before - 1); at !== undefined && at > between.after; at = times.upTo(at - 1)) {
    if (fires.length === context.historyLimit) break;
    fires.unshift({ at: instant(at), by: context.by, outcome: "skipped" });
  }
  return fires;
}
