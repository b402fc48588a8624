import { InvalidArgumentError } from "@quorate/core";
import { describeValue, wallClockMs } from "@quorate/core/internal";
import { Cron } from "croner";
import { instant } from "./wall-clock.ts";

/** The times of a schedule's fires: by a cron expression or at an interval. */
export interface Timetable {
  /**
   * A cron expression of five fields, minute first; with six the first one is seconds, with seven the last one is years. Also `@hourly`, `@daily`,
   * `@weekly`, `@monthly` and `@yearly`.
   */
  readonly cron?: string | undefined;
  /**
   * The time zone of the cron expression, by its IANA name, such as `Europe/Berlin`. Default `UTC`, as the machines of a fleet may have
   * different ones.
   */
  readonly timeZone?: string | undefined;
  /**
   * An interval in place of a cron expression: a number with a unit, `30s`, `15m`, `2h` or `1d`. Fires come at its multiples since 1970 in UTC: with
   * `15m` at the full hour, a quarter past and so on.
   */
  readonly every?: string | undefined;
}

/** The times of a timetable, in milliseconds since 1970. */
export interface Times {
  /** The first one after this time; undefined if there is none. */
  after(time: number): number | undefined;
  /** The last one up to this time, which may be that time itself. */
  upTo(time: number): number | undefined;
}

/**
 * The next times from now on.
 *
 * @throws InvalidArgumentError
 */
export function nextFires(timetable: Timetable, count: number): Date[] {
  const times = timesOf(timetable, { op: "next" });
  const fires: Date[] = [];
  for (let at = times.after(wallClockMs()); at !== undefined && fires.length < count; at = times.after(at)) {
    fires.push(instant(at));
  }
  return fires;
}

interface Subject {
  readonly op: string;
  readonly path?: string;
}

/**
 * The same timetable in its only form for storage and comparison.
 *
 * @throws InvalidArgumentError, also if it matches no date. One whose times have all passed is valid: a program must not fail to
 *   start on a later day
 */
export function checkedTimetable({ cron, timeZone, every }: Timetable, context: Subject): Timetable {
  if ((cron === undefined) === (every === undefined)) {
    throw new InvalidArgumentError("a schedule needs either cron or every", context);
  }
  if (every !== undefined && timeZone !== undefined) {
    throw new InvalidArgumentError("timeZone belongs to cron, not to every", context);
  }
  const timetable = every === undefined ? { cron: oneLine(cron), timeZone: timeZone ?? "UTC" } : { every };
  if (timesOf(timetable, context).after(-1) === undefined) {
    throw new InvalidArgumentError(`cron ${describeValue(cron)} matches no date since 1970`, context);
  }
  return timetable;
}

function oneLine(cron: unknown): string {
  return String(cron).trim().replaceAll(/\s+/g, " ");
}

/** @throws InvalidArgumentError */
export function timesOf({ cron, timeZone = "UTC", every }: Timetable, context: Subject): Times {
  return cron === undefined ? timesOfInterval(every, context) : timesOfCron(cron, timeZone, context);
}

/** Longer than a list of all values of every field. The parser is slow on long strings. */
const maxCronLength = 10_000;

/** The times of a stored timetable. Undefined if this runtime cannot read it, such as a time zone that its ICU data lacks. */
export function readableTimes(timetable: Timetable): Times | undefined {
  try {
    return timesOf(timetable, { op: "run" });
  } catch {
    return undefined;
  }
}

const unitsMs: Readonly<Record<string, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };

function timesOfInterval(every: unknown, context: Subject): Times {
  const [, amount, unit = ""] = /^(\d{1,9})(ms|s|m|h|d)$/.exec(String(every)) ?? [];
  const ms = Number(amount) * (unitsMs[unit] ?? Number.NaN);
  if (!(ms > 0)) {
    throw new InvalidArgumentError(`every ${describeValue(every)} is no interval such as 30s, 15m, 2h or 1d`, context);
  }
  return {
    after: (time) => (Math.floor(time / ms) + 1) * ms,
    upTo: (time) => Math.floor(time / ms) * ms,
  };
}

function timesOfCron(expression: string, timezone: string, context: Subject): Times {
  if (expression.length > maxCronLength) {
    const message = `cron must have at most ${maxCronLength} characters, got ${expression.length}`;
    throw new InvalidArgumentError(message, context);
  }
  const message = `cron ${describeValue(expression)} in time zone ${describeValue(timezone)}`;
  // The library also takes a date, for a single time.
  if (!/^(@\w+|\S+( \S+){4,6})$/.test(expression)) {
    throw new InvalidArgumentError(`${message} has not five, six or seven fields`, context);
  }
  // Without a name the library takes the time zone of this machine.
  if (typeof timezone !== "string" || timezone === "")
    throw new InvalidArgumentError(`${message}: it has no name`, context);
  try {
    // If the clocks leave a time out in spring, it counts as the first time after the gap, even if it is one of several on that day.
    const cron = new Cron(expression, { timezone, paused: true, fixedTimeRule: "no-wildcard" });
    // The library checks the time zone only on first use.
    cron.nextRun();
    return {
      after: (time) => cron.nextRun(instant(time))?.getTime(),
      // `previousRuns()` leaves out the time that it is given.
      upTo: (time) => cron.previousRuns(1, instant(time + 1))[0]?.getTime(),
    };
  } catch (cause) {
    throw new InvalidArgumentError(`${message}: ${(cause as Error).message}`, { ...context, cause });
  }
}
