/**
 * The rule for a voluntary stop of a leader or a shard: the callback is asked to stop, and the lease is held until it
 * has, or for `drainTimeoutMs`. So the next holder does not overlap it, and its last fenced write is accepted.
 *
 * @module
 */

import { checkNumber } from "../arguments/ranges.ts";
import { onceAborted } from "../async/abort.ts";
import type { ErrorContext } from "../async/deadline.ts";
import type { Logger } from "../diagnostics/logger.ts";
import { LeaseLostError } from "../errors/client-errors.ts";
import { clampDelay, timers } from "../time/timers.ts";

/** @throws InvalidArgumentError */
export function resolveDrainTimeoutMs(given: number | undefined, context: ErrorContext): number {
  const drainTimeoutMs = given === undefined ? 30_000 : given;
  checkNumber("drainTimeoutMs", drainTimeoutMs, { min: 0, max: Number.POSITIVE_INFINITY }, context);
  return drainTimeoutMs;
}

interface Handover {
  /** Aborts when the callback has ended. */
  readonly ended: AbortSignal;
  readonly drainTimeoutMs: number;
  /** Names the lease in the warning, such as `shard 3 of /shards`. */
  readonly subject: string;
  readonly logger: Logger;
  /** Whether the wait keeps the process alive after its client has closed. */
  readonly ref: boolean;
}

/**
 * Call it when a callback has been asked to stop. Resolves when the lease may be released.
 *
 * @returns whether the callback has ended
 */
export function waitForCallback({ ended, drainTimeoutMs, subject, logger, ref }: Handover): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = timers.setTimeout(() => {
      logger.warn(`the callback of ${subject} did not stop within ${drainTimeoutMs} ms; releasing its lease`);
      resolve(false);
    }, clampDelay(drainTimeoutMs));
    if (!ref) timer.unref();
    onceAborted(ended, () => {
      timers.clearTimeout(timer);
      resolve(true);
    });
  });
}

/**
 * Logs the error of a callback that was asked to stop or has lost its lease. No caller receives that error, although it
 * may mean that the final write has failed.
 */
export function logLateError(error: unknown, signal: AbortSignal, subject: string, logger: Logger): void {
  // After a blocked event loop, `assertHeld()` reports the loss before the signal does.
  const isStop = signal.aborted ? isCausedBy(error, signal) : error instanceof LeaseLostError;
  logger[isStop ? "debug" : "warn"](`the callback of ${subject} failed after it was asked to stop`, { error });
}

/** A request with a timeout of its own also rejects with an AbortError, so a name counts only without a cause. */
function isCausedBy(error: unknown, signal: AbortSignal, depth = 0): boolean {
  if (error === signal.reason) return true;
  try {
    const { name = "", cause } = Object(error) as Partial<Error>;
    if (cause === undefined) return ["AbortError", "AbortedError", "CanceledError"].includes(name);
    return depth < 5 && isCausedBy(cause, signal, depth + 1);
  } catch {
    return false;
  }
}
