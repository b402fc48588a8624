import { parseDurationMs } from "@quorate/core/internal";

/** Simulated time: milliseconds, or a string such as `"30s"`, `"5m"` or `"1.5h"`. */
export type Duration = number | `${number}${"ms" | "s" | "m" | "h"}`;

/** @throws RangeError unless the value is a Duration, or a string of milliseconds without a unit */
export function millisecondsOf(duration: Duration): number {
  if (typeof duration === "number" && Number.isFinite(duration) && duration >= 0) return duration;
  const text = String(duration);
  const ms = text.endsWith("d") ? undefined : (parseDurationMs(text) ?? parseDurationMs(`${text}ms`));
  if (ms === undefined) throw new RangeError(`a duration must be like "30s", "5m" or 1500, got ${text}`);
  return ms;
}
