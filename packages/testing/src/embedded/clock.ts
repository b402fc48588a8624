import { realTimers, timers } from "@quorate/core/internal";

/** Integer milliseconds since 1970, for stats. Derived from the monotonic clock that the server's timers use. */
export function serverTimeMs(): number {
  const { performance } = timers;
  // The fake `performance` of Jest 29 has no origin.
  const { timeOrigin } = Number.isFinite(performance.timeOrigin) ? performance : realTimers.performance;
  return Math.floor(timeOrigin + performance.now());
}
