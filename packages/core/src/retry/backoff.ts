import { checkOptions, defineOptions, type OptionNames } from "../arguments/arguments.ts";
import { checkNumber, invalidArgument } from "../arguments/ranges.ts";
import { type CallTarget, InvalidArgumentError } from "../errors/client-errors.ts";
import { type RandomSource, systemRandom } from "../runtime/random.ts";
import { maxDelayMs } from "../time/timers.ts";

export interface BackoffOptions {
  /** The delay before the first retry, without jitter. */
  readonly initialMs: number;
  readonly maxMs: number;
  /** The largest fraction by which jitter shortens a delay, from 0 to 1. */
  readonly jitter: number;
}

/**
 * Exponential backoff: the delay after `retries` earlier retries. Jitter keeps clients that failed together from
 * retrying together.
 */
export function backoffMs(retries: number, options: BackoffOptions, random: RandomSource = systemRandom): number {
  const { initialMs, maxMs, jitter } = options;
  // The exponent is capped, because 0 * Infinity is NaN.
  const delayMs = Math.min(initialMs * 2 ** Math.min(retries, 64), maxMs);
  return jitter === 0 ? delayMs : delayMs * (1 - jitter * random.float());
}

const transientBackoff: BackoffOptions = { initialMs: 100, maxMs: 2_000, jitter: 0.5 };

/** The delay before a recipe or a view retries a transient error, after `failures` earlier ones in a row. */
export function transientBackoffMs(failures: number): number {
  return backoffMs(failures, transientBackoff);
}

/**
 * The delays before a failed callback runs again. The delay doubles after each failure, and jitter shortens it by up to
 * half.
 */
export interface Backoff {
  /** The delay after the first failure, in milliseconds. Default 1,000, or `maxMs` if that is lower. */
  readonly initialMs?: number | undefined;
  /** The longest delay, in milliseconds. At most 24 days. Default 60,000, or `initialMs` if that is higher. */
  readonly maxMs?: number | undefined;
}

const backoffNames: OptionNames<Backoff> = defineOptions({ initialMs: true, maxMs: true });

/**
 * Validates a `backoff` option and applies its defaults.
 *
 * @throws InvalidArgumentError
 */
export function resolveBackoff(backoff: Backoff = {}, context: CallTarget): BackoffOptions {
  if (typeof backoff !== "object" || backoff === null || Array.isArray(backoff)) {
    throw invalidArgument("backoff", "an object with initialMs and maxMs", backoff, context);
  }
  checkOptions(backoff, backoffNames, { ...context, op: `${context.op}: backoff` });
  const { initialMs, maxMs } = backoff;
  if (initialMs !== undefined) checkNumber("backoff.initialMs", initialMs, { min: 0, max: maxDelayMs }, context);
  if (maxMs !== undefined) checkNumber("backoff.maxMs", maxMs, { min: initialMs ?? 0, max: maxDelayMs }, context);
  const firstMs = initialMs ?? Math.min(1_000, maxMs ?? 1_000);
  return { initialMs: firstMs, maxMs: maxMs ?? Math.max(60_000, firstMs), jitter: 0.5 };
}

/**
 * Validates the options `onError` and `backoff`.
 *
 * @param inherited the result for the constructor's options, if these are a call's
 * @returns undefined if a failed callback does not run again
 * @throws InvalidArgumentError
 */
export function resolveRestarts(
  options: { readonly onError?: "stop" | "restart" | undefined; readonly backoff?: Backoff | undefined },
  inherited: BackoffOptions | undefined,
  context: CallTarget,
): BackoffOptions | undefined {
  const { onError = inherited === undefined ? "stop" : "restart", backoff } = options;
  if (onError !== "stop" && onError !== "restart")
    throw invalidArgument("onError", '"stop" or "restart"', onError, context);
  const resolved = (backoff === undefined && inherited) || resolveBackoff(backoff, context);
  if (onError === "stop" && backoff !== undefined) {
    throw new InvalidArgumentError('option "backoff" requires onError: "restart"', context);
  }
  return onError === "restart" ? resolved : undefined;
}
