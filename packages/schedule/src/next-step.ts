import { notStarted, withStart } from "./started.ts";
import { isRunning, type ScheduleState, type StoredFire, unlessEnded } from "./state.ts";
import { readableTimes, type Times, type Timetable } from "./timetable.ts";
import { instant } from "./wall-clock.ts";

/** The rules for fires that do not run on time. */
export interface Rules {
  /**
   * The rule for fires that could not start on time. `none`: a fire is skipped if it is more than 60 seconds late, or was due before `run()` was
   * called. `latest`: the last of them runs, late. `all`: they run one after the other, the oldest first. Default `latest`.
   */
  readonly catchUp: "none" | "latest" | "all";
  /**
   * The rule for fires that come while another one still runs; two never run at once. `wait`: they become late ones when it has ended, and
   * `catchUp` decides. `skip`: they are left out. Default `wait`.
   */
  readonly onOverlap: "wait" | "skip";
  /**
   * The rule for a fire whose process died, or lost its hold, before the body had ended. `skip`: it does not run again. `rerun`: it runs again,
   * before any other. Default `skip`.
   */
  readonly onInterrupted: "skip" | "rerun";
}

/** The schedule's settings in this process. */
export interface Terms extends Rules {
  readonly timetable: Timetable;
  /** The number of fires that the history keeps. */
  readonly historyLimit: number;
}

/** The process whose turn it is. */
export interface Turn extends Terms {
  /** The time when the process came, by the servers' clock. */
  readonly since: number;
  /** The present time, by the servers' clock. */
  readonly now: number;
  /** The name of the process. */
  readonly by: string;
  /** The name of the znode that exists for as long as the turn lasts. */
  readonly run: string;
}

export type Step =
  /** There is nothing to do before this time, which may be Infinity. */
  | { readonly kind: "wait"; readonly until: number }
  /** Nothing runs, but the state must be written: it leaves fires out, or has the new timetable. */
  | { readonly kind: "note"; readonly state: ScheduleState }
  /** This fire runs, after the state that records it is written. */
  | { readonly kind: "run"; readonly at: Date; readonly state: ScheduleState };

/** With `catchUp: "none"`, the greatest delay with which a run still starts. It covers a leader election or a session timeout. Milliseconds. */
const graceMs = 60_000;

/** The next step of the process whose turn it is. The process that had the turn before is gone. */
export function nextStep(found: ScheduleState, turn: Turn): Step {
  const last = found.fires.findLast(({ outcome }) => outcome !== "skipped");
  const state = { ...found, fires: found.fires.map(unlessEnded) };
  if (last !== undefined && isRunning(last) && turn.onInterrupted === "rerun") return run(last.at, state, turn);

  const settled = found.settledUntil.getTime();
  const isOwn = JSON.stringify(found.timetable) === JSON.stringify(turn.timetable);
  // If the stored timetable is another one, it counts up to the moment when a process with the new one came.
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

/** The times of the stored timetable that have not started, and `all` of them. Undefined without a readable timetable. */
export function pendingTimes({ timetable, started = [] }: ScheduleState): (Times & { all: Times }) | undefined {
  const all = timetable && readableTimes(timetable);
  return all && { ...notStarted(all, started), all };
}

interface Due {
  readonly times: Times;
  /** The oldest fire that is due. */
  readonly first: number;
  readonly end: number;
  readonly fires: readonly StoredFire[];
}

/** Picks the due fire that runs now, if any. */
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

/** The last skipped fires in between, as many as the history keeps. */
function leftOut(times: Times, between: { readonly after: number; readonly before: number }, turn: Turn): StoredFire[] {
  const fires: StoredFire[] = [];
  for (let at = times.upTo(between.before - 1); at !== undefined && at > between.after; at = times.upTo(at - 1)) {
    if (fires.length === turn.historyLimit) break;
    fires.unshift({ at: instant(at), by: turn.by, outcome: "skipped" });
  }
  return fires;
}
