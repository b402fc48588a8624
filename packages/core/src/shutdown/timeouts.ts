/** In milliseconds. */
export const defaultShutdownTimeoutMs = 28_000;

/**
 * How long before the deadline each step must end, in shares, so that the later ones have time. Every holder of a lock
 * is asked to stop when the jobs' time is up: any earlier request would cut a job short that holds a lock.
 */
const reservedShares = { drain: 3, callbacks: 3, requests: 2, hooks: 1, holds: 1, close: 0 };

export type Step = keyof typeof reservedShares;

/** The length of one of the `reservedShares`. */
export function shareMs(timeoutMs: number): number {
  return Math.min(1_000, timeoutMs / 8);
}

/** How long before the end of `timeoutMs` a step must end. */
export function reservedMs(step: Step, timeoutMs: number): number {
  return reservedShares[step] * shareMs(timeoutMs);
}

/** An older hold is lifelong. Without a timeout, its holder also has this long to stop. */
export function maxHoldAgeMs(timeoutMs: number): number {
  return Number.isFinite(timeoutMs) ? timeoutMs : defaultShutdownTimeoutMs;
}
