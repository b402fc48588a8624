import { notStarted, withStart } from "./started.ts";
import { isRunning, type ScheduleState, type StoredFire, unlessEnded } from "./state.ts";
import { readableTimes, type Times, type Timetable } from "./timetable.ts";
import { instant } from "./wall-clock.ts";

/** What a schedule does with runs that are late, overlap or are interrupted. */
export interface Rules {
  /**
   * The policy for runs that could not start on time. Default `latest`.
   *
   * - `none`: skips a run that is more than 60 seconds late, or was due before `run()` was called.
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
export interface Terms extends Rules {
  readonly timetable: Timetable;
  /** The number of runs that the history keeps. */
  readonly historyLimit: number;
}

/** The settings and the situation of the process that holds the schedule's lease. */
export interface Turn extends Terms {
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
export function nextStep(found: ScheduleState, turn: Turn): Step {
  const last = found.fires.findLast(({ outcome }) => outcome !== "skipped");
  const state = { ...found, fires: found.fires.map(unlessEnded) };
  if (last !== undefined && isRunning(last) && turn.onInterrupted === "rerun") return run(last.at, state, turn);

  const settled = found.settledUntil.getTime();
  const isOwn = JSON.stringify(found.timetable) === JSON.stringify(turn.timetable);
  // A different stored spec applies up to the time at which a process with the new spec joined.
  const end = isOwn ? turn.now : Math.min(turn.now, turn.since);
  const times = pendingTimes(found);
  const first = times?.after(settled);
  if (times === undefined || first === undefined || first > end) {
    if (isOwn) return { kind: "wait", until: first ?? Number.POSITIVE_INFINITY };
    const settledUntil = instant(Math.max(settled, end));
    return { kind: "note", state: { ...state, timetable: turn.timetable, settledUntil } };
  }

  const at = chosen({ times, first, end, fires: found.fires }, turn);
  const missed = leftOut(times, { after: settled, before: at ?? end + 1 }, turn);
  const next = { ...state, settledUntil: instant(at ?? end), fires: kept([...state.fires, ...missed], turn) };
  if (at === undefined) return { kind: "note", state: next };
  return run(instant(at), { ...next, started: withStart(found.started ?? [], times.all, at) }, turn);
}

function run(at: Date, state: ScheduleState, turn: Turn): Step {
  const fire: StoredFire = { at, by: turn.by, startedAt: instant(turn.now), outcome: "running", run: turn.run };
  return { kind: "run", at, state: { ...state, fires: kept([...state.fires, fire], turn) } };
}

function kept(fires: readonly StoredFire[], { historyLimit }: Turn): StoredFire[] {
  return fires.slice(-historyLimit);
}

/** The times of the stored spec that have not started, and `all` its times. Undefined if there is no readable spec. */
export function pendingTimes({ timetable, started = [] }: ScheduleState): (Times & { all: Times }) | undefined {
  const all = timetable && readableTimes(timetable);
  return all && { ...notStarted(all, started), all };
}

interface Due {
  readonly times: Times;
  /** The oldest run that is due. */
  readonly first: number;
  readonly end: number;
  readonly fires: readonly StoredFire[];
}

/** Picks the due run that starts now, if any. */
function chosen({ times, first, end, fires }: Due, { catchUp, onOverlap, since, now }: Turn): number | undefined {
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
function leftOut(times: Times, between: { readonly after: number; readonly before: number }, turn: Turn): StoredFire[] {
  const fires: StoredFire[] = [];
  for (let at = times.upTo(between.before - 1); at !== undefined && at > between.after; at = times.upTo(at - 1)) {
    if (fires.length === turn.historyLimit) break;
    fires.unshift({ at: instant(at), by: turn.by, outcome: "skipped" });
  }
  return fires;
}
