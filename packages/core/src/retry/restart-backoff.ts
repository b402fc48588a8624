import { timers } from "../time/timers.ts";
import { type BackoffOptions, backoffMs } from "./backoff.ts";

/** The delays before the restarts of one callback, for `onError: "restart"`. */
export class RestartBackoff {
  readonly #options: BackoffOptions;
  #failures = 0;
  #startedAt = 0;

  constructor(options: BackoffOptions) {
    this.#options = options;
  }

  startRun(): void {
    this.#startedAt = timers.performance.now();
  }

  /** A callback that has run for the longest delay resets the backoff, however it has ended. */
  endRun(): void {
    if (timers.performance.now() - this.#startedAt >= this.#options.maxMs) this.#failures = 0;
  }

  /** @returns the delay before the restart, in whole milliseconds */
  recordFailure(): number {
    return Math.round(backoffMs(this.#failures++, this.#options));
  }
}
