import { keyOf, type ScheduleState, type StoredRun } from "./state.ts";

// Runs that a process has claimed, but whose callback it has not called, because it lost the lease in between.

/** The mark is the record's `error`, which earlier releases keep when they rewrite the history. They ignore its meaning. */
const notStarted = "not started: the lease was lost after the claim";

export function isUnstarted({ outcome, error }: StoredRun): boolean {
  return error === notStarted && (outcome === "running" || outcome === "interrupted");
}

/** The outcome stays: an earlier release with `onInterrupted: "rerun"` repeats only a run that is `running`. */
export function markUnstarted(record: StoredRun): StoredRun {
  return { ...record, error: notStarted };
}

/** For a run that may have started since it was marked. */
export function unmarkUnstarted(record: StoredRun): StoredRun {
  return isUnstarted(record) ? { ...record, error: undefined } : record;
}

/** The marked runs that no process has claimed again, oldest first. */
export function unstartedRuns({ fires }: ScheduleState): StoredRun[] {
  return fires.filter(
    (record) => isUnstarted(record) && fires.findLast((other) => keyOf(other) === keyOf(record)) === record,
  );
}

/**
 * Whether the process of the last run, or of a triggered one, may still mark it. The holder finds other marks with its
 * periodic read of the state, which stops during a pause.
 */
export function mayBeMarked({ fires }: ScheduleState): boolean {
  const last = fires.findLast(({ outcome }) => outcome !== "skipped");
  return fires
    .filter((record) => record === last || record.trigger !== undefined)
    .some((record) => (record.outcome === "running" || record.outcome === "interrupted") && !isUnstarted(record));
}
