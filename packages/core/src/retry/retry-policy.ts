import pRetry from "p-retry";
import { checkOptions, defineOptions, type OptionNames } from "../arguments/arguments.ts";
import { pause } from "../async/abort.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import type { RandomSource } from "../runtime/random.ts";

/** How the client repeats reads over connection loss. The delay doubles from retry to retry, and jitter adds up to as much again. */
export interface RetryOptions {
  /** Retries after the first attempt. Default 8. */
  readonly retries?: number | undefined;
  /** Delay before the first retry, milliseconds. Default 20. */
  readonly minDelayMs?: number | undefined;
  /** Upper bound of the delay, milliseconds. Default 1 000. */
  readonly maxDelayMs?: number | undefined;
}

const retryOptions: OptionNames<RetryOptions> = defineOptions({ retries: true, minDelayMs: true, maxDelayMs: true });

export type RetryPolicy = { readonly [Key in keyof RetryOptions]-?: number };

/**
 * @throws InvalidArgumentError
 */
export function retryPolicy(options: RetryOptions | false = {}): RetryPolicy {
  if (options === false) return { retries: 0, minDelayMs: 0, maxDelayMs: 0 };
  if (typeof options !== "object" || options === null) {
    throw invalid(`option retry: ${String(options)} is neither false nor an object`);
  }
  checkOptions(options, retryOptions, { op: "connect: retry" });
  const { retries = 8, minDelayMs = 20, maxDelayMs = 1_000 } = options;
  const policy = { retries, minDelayMs, maxDelayMs };
  for (const [name, value] of Object.entries(policy)) {
    if (!Number.isFinite(value) || value < 0) {
      throw invalid(`option retry.${name}: ${String(value)} is not a number from 0 up`);
    }
  }
  if (!Number.isInteger(retries)) throw invalid(`option retry.retries: ${retries} is not a whole number`);
  return policy;
}

function invalid(message: string): InvalidArgumentError {
  return new InvalidArgumentError(message, { op: "connect" });
}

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
