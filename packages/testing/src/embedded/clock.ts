import { realTimers, timers } from "@quorate/core/internal";

/** Whole milliseconds since 1970, for stats. They follow the monotonic clock of the server's timers. */
export function wallClockMs(): number {
  const { performance } = timers;
  // The fake `performance` of Jest 29 has no origin.
  const { timeOrigin } = Number.isFinite(performance.timeOrigin) ? performance : realTimers.performance;
  return Math.floor(timeOrigin + performance.now());
}
