import pRetry from "p-retry";
import { checkOptions, defineOptions, type OptionNames } from "../arguments/arguments.ts";
import { checkInteger, checkNumber, invalidArgument } from "../arguments/ranges.ts";
import { pause } from "../async/abort.ts";
import type { RandomSource } from "../runtime/random.ts";
import { backoffMs } from "./backoff.ts";

/**
 * How the client retries reads after connection loss. The delay doubles with each retry, and jitter lengthens it by up
 * to 100%.
 */
export interface RetryOptions {
  /** The number of retries after the first attempt. Default 8. */
  readonly retries?: number | undefined;
  /** The delay before the first retry, in milliseconds. Default 20. */
  readonly minDelayMs?: number | undefined;
  /** The maximum delay, in milliseconds. Default 1 000. */
  readonly maxDelayMs?: number | undefined;
}

const retryOptions: OptionNames<RetryOptions> = defineOptions({ retries: true, minDelayMs: true, maxDelayMs: true });

export type RetryPolicy = { readonly [Key in keyof RetryOptions]-?: number };

/**
 * Validates the `retry` option and fills in its defaults.
 *
 * @throws InvalidArgumentError
 */
export function retryPolicy(options: RetryOptions | false = {}): RetryPolicy {
  if (options === false) return { retries: 0, minDelayMs: 0, maxDelayMs: 0 };
  const context = { op: "connect" };
  if (typeof options !== "object" || options === null)
    throw invalidArgument("retry", "false or an object", options, context);
  checkOptions(options, retryOptions, { op: "connect: retry" });
  const { retries = 8, minDelayMs = 20, maxDelayMs = 1_000 } = options;
  return {
    retries: checkInteger("retry.retries", retries, { min: 0 }, context),
    minDelayMs: checkNumber("retry.minDelayMs", minDelayMs, { min: 0 }, context),
    maxDelayMs: checkNumber("retry.maxDelayMs", maxDelayMs, { min: 0 }, context),
  };
}

export interface RetryRun {
  readonly policy: RetryPolicy;
  readonly random: RandomSource;
  readonly signal: AbortSignal;
  readonly shouldRetry: (error: Error) => boolean;
  /** Whether to retry without the delay. Default: never. */
  readonly skipsDelay?: (error: Error) => boolean;
  /** Returns a signal that ends a backoff early, so that its timer does not outlast `close()`. */
  readonly sessionSignal?: () => AbortSignal;
}

/**
 * Runs p-retry with the SDK's random source and timers, because its built-in delay uses `Math.random()` and the global
 * `setTimeout`.
 */
export function retryWithPolicy<T>(
  attempt: () => Promise<T>,
  { policy, random, signal, shouldRetry, skipsDelay, sessionSignal }: RetryRun,
): Promise<T> {
  // Scaling the first delay jitters the whole series.
  const initialMs = Math.round(policy.minDelayMs * (1 + random.float()));
  return pRetry(attempt, {
    retries: policy.retries,
    minTimeout: 0,
    signal,
    async shouldRetry({ error, retriesConsumed }) {
      if (!shouldRetry(error)) return false;
      const delayMs = backoffMs(retriesConsumed, { initialMs, maxMs: policy.maxDelayMs, jitter: 0 });
      if (delayMs > 0 && skipsDelay?.(error) !== true) await pause(delayMs, signal, sessionSignal?.());
      return true;
    },
  });
}
