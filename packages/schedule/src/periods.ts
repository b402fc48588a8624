export const dayMs = 86_400_000;
const hourMs = 3_600_000;

/** The latest time that a `Date` can hold. A long interval has later times. */
const maxTime = 8.64e15;

/** An hour, day, week, month or year. A day or a longer period has the same name in every time zone. */
export interface Period {
  readonly name: string;
  /** The usual length of such a period. */
  readonly lengthMs: number;
}

/** The periods that contain a time, shortest first. A week starts on Monday. */
export function periodsOf(time: number | undefined, timeZone = "UTC"): Period[] {
  if (time === undefined || time > maxTime) return [];
  const fields = { year: "numeric", month: "numeric", day: "numeric", minute: "numeric" } as const;
  const parts = new Intl.DateTimeFormat("en-US", { ...fields, timeZone }).formatToParts(time);
  const field = (name: keyof typeof fields): number => Number(parts.find(({ type }) => type === name)?.value);
  // oxlint-disable-next-line no-restricted-globals -- calendar arithmetic, which reads no clock
  const day = Date.UTC(field("year"), field("month") - 1, field("day")) / dayMs;
  return [
    { name: `hour ${Math.floor(time / 60_000) - field("minute")}`, lengthMs: hourMs },
    { name: `day ${day}`, lengthMs: dayMs },
    // Day 0 is a Thursday.
    { name: `week ${Math.floor((day + 3) / 7)}`, lengthMs: 7 * dayMs },
    { name: `month ${field("year")}-${field("month")}`, lengthMs: 30 * dayMs },
    { name: `year ${field("year")}`, lengthMs: 365 * dayMs },
  ];
}

export function isInPeriod(period: string, time: number | undefined, timeZone: string | undefined): boolean {
  return periodsOf(time, timeZone).some(({ name }) => name === period);
}
