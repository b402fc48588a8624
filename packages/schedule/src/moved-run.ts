import { isInPeriod, periodsOf } from "./periods.ts";
import { type ScheduleSpec, tryTimesOf } from "./spec.ts";
import { rangeOf, union } from "./started.ts";
import type { MovedRun, ScheduleState } from "./state.ts";
import { instant } from "./wall-clock.ts";

/**
 * Replaces the stored spec. If that moves the only run of a period into the past, the run is due, and after it has
 * started it counts as that period's run under any later spec.
 */
export function replaceSpec(stored: ScheduleState, timetable: ScheduleSpec, replacedAt: number): ScheduleState {
  const state = withoutOmittedTime(stored, replacedAt);
  const moved = movedRun(state, timetable, replacedAt);
  // An earlier change may have settled a later time.
  if (moved !== undefined) return { ...state, timetable, moved, settledUntil: instant(moved.at - 1) };
  const next = { ...state, timetable, settledUntil: instant(Math.max(state.settledUntil.getTime(), replacedAt)) };
  const repeated = repeatedRun(state, timetable, replacedAt);
  return repeated === undefined ? next : { ...next, started: union([...(state.started ?? []), [repeated, repeated]]) };
}

/** A time that was omitted for a moved run belongs to the spec that is being replaced. */
function withoutOmittedTime(state: ScheduleState, replacedAt: number): ScheduleState {
  const omitted = state.timetable && repeatedRun(state, state.timetable, replacedAt);
  if (omitted === undefined || state.fires.some(({ at }) => at.getTime() === omitted)) return state;
  return { ...state, started: (state.started ?? []).filter(([from, to]) => from !== omitted || to !== omitted) };
}

/** The last time of the new spec, if the change would leave a period without the run that the old spec has in it. */
function movedRun(state: ScheduleState, spec: ScheduleSpec, replacedAt: number): MovedRun | undefined {
  const old = state.timetable && tryTimesOf(state.timetable);
  const times = tryTimesOf(spec);
  const at = times?.upTo(replacedAt);
  if (old === undefined || times === undefined || at === undefined) return undefined;
  if (at <= (state.restoredUntil?.getTime() ?? 0)) return undefined;
  const oldZone = state.timetable?.timeZone;
  // A past time of the old spec counts too, because its run may have been skipped on purpose.
  const previous = Math.max(lastStarted(state, replacedAt), old.upTo(replacedAt) ?? 0);
  const period = periodsOf(at, spec.timeZone).find(
    ({ name, lengthMs }) =>
      isInPeriod(name, old.after(replacedAt), oldZone) &&
      !isInPeriod(name, times.after(replacedAt), spec.timeZone) &&
      !isInPeriod(name, previous, oldZone) &&
      // A move from 23:30 to 00:30 only delays a run that has already started.
      at - previous >= lengthMs / 4,
  );
  return period && { at, period: period.name };
}

/** The next time of the spec, if that is its only time in a period whose moved run has started. */
function repeatedRun(
  { moved, started = [] }: ScheduleState,
  spec: ScheduleSpec,
  replacedAt: number,
): number | undefined {
  if (moved === undefined || rangeOf(started, moved.at) === undefined) return undefined;
  const times = tryTimesOf(spec);
  const next = times?.after(replacedAt);
  if (next === undefined || !isInPeriod(moved.period, next, spec.timeZone)) return undefined;
  const neighbours = [times?.upTo(next - 1), times?.after(next)];
  return neighbours.some((time) => isInPeriod(moved.period, time, spec.timeZone)) ? undefined : next;
}

/** The last scheduled time up to `end` whose run has started, or 0. Earlier releases store only the history. */
function lastStarted({ fires, started = [] }: ScheduleState, end: number): number {
  const runs = fires.filter(({ outcome, trigger }) => outcome !== "skipped" && trigger === undefined);
  const ranges = started.filter(([from]) => from <= end);
  return Math.max(0, ...runs.map(({ at }) => at.getTime()), ...ranges.map(([, to]) => to));
}
