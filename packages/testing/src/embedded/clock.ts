import { timers } from "@quorate/core/recipe";

/** Whole milliseconds since 1970, for stats. They follow the monotonic clock, so that fake timers drive them too. */
export function wallClockMs(): number {
  return Math.floor(timers.performance.timeOrigin + timers.performance.now());
}
