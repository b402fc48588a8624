import { type ScheduleSpec, type Times, tryTimesOf } from "./spec.ts";

const year = { year: "numeric" } as const;
const month = { ...year, month: "numeric" } as const;
const day = { ...month, day: "numeric" } as const;
const hour = { ...day, hour: "numeric" } as const;

/**
 * The last time of a new spec before it replaces the old one, if an hour, day, month or year in which both specs have a
 * time would otherwise have no run.
 */
export function movedRun(old: Times, spec: ScheduleSpec, replacedAt: number): number | undefined {
  const times = tryTimesOf(spec);
  const moved = times?.upTo(replacedAt);
  if (times === undefined || moved === undefined) return undefined;
  const dropped = old.after(replacedAt);
  const kept = [old.upTo(replacedAt), times.after(replacedAt)];
  const leavesPeriodEmpty = [hour, day, month, year].some((fields) => {
    const period = new Intl.DateTimeFormat("en-US", { ...fields, timeZone: spec.timeZone ?? "UTC" });
    const isInPeriod = (time: number | undefined): boolean =>
      time !== undefined && period.format(time) === period.format(moved);
    return isInPeriod(dropped) && !kept.some(isInPeriod);
  });
  return leavesPeriodEmpty ? moved : undefined;
}
