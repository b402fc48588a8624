import pRetry from "p-retry";
import { pause } from "../async/deadline.ts";
import type { RandomSource } from "../random.ts";
import type { RetryPolicy } from "./retry-policy.ts";

export interface RetryRun {
  readonly policy: RetryPolicy;
  readonly random: RandomSource;
  readonly signal: AbortSignal;
  readonly shouldRetry: (error: Error) => boolean;
}

/** p-retry with the SDK's own randomness and timers: its built-in delay uses `Math.random()` and the global `setTimeout`. */
export function retrying<T>(attempt: () => Promise<T>, { policy, random, signal, shouldRetry }: RetryRun): Promise<T> {
  // Scaling the first delay jitters the whole series.
  const firstDelayMs = Math.round(policy.minDelayMs * (1 + random.float()));
  return pRetry(attempt, {
    retries: policy.retries,
    minTimeout: 0,
    signal,
    async shouldRetry({ error, retriesConsumed }) {
      if (!shouldRetry(error)) return false;
      const delayMs = Math.min(firstDelayMs * 2 ** retriesConsumed, policy.maxDelayMs);
      if (delayMs > 0) await pause(delayMs, signal);
      return true;
    },
  });
}
