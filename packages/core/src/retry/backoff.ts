import { type RandomSource, systemRandom } from "../runtime/random.ts";

export interface BackoffOptions {
  /** The delay before the first retry, without jitter. */
  readonly initialMs: number;
  readonly maxMs: number;
  /** The largest fraction by which jitter shortens a delay, from 0 to 1. */
  readonly jitter: number;
}

/** Exponential backoff: the delay after `retries` earlier retries. Jitter keeps clients that failed together from retrying together. */
export function backoffMs(retries: number, options: BackoffOptions, random: RandomSource = systemRandom): number {
  const { initialMs, maxMs, jitter } = options;
  // The exponent is capped, because 0 * Infinity is NaN.
  const delayMs = Math.min(initialMs * 2 ** Math.min(retries, 64), maxMs);
  return jitter === 0 ? delayMs : delayMs * (1 - jitter * random.float());
}
