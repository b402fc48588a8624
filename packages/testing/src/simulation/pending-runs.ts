import { InvalidArgumentError } from "@quorate/core";
import type { Duration } from "./time/duration.ts";

/** The test's calls of `world.run()` that must finish before its callback returns. */
export class PendingRuns {
  readonly #runs = new Set<{ readonly duration: Duration }>();

  /** @param start starts the wait, and calls `done` at its end */
  track(duration: Duration, start: (done: () => void) => void): Promise<void> {
    const run = { duration };
    const forget = (): void => void this.#runs.delete(run);
    const promise = new Promise<void>((resolve) => {
      start(() => {
        forget();
        resolve();
      });
      this.#runs.add(run);
    });
    return onRace(promise, forget);
  }

  /** @throws InvalidArgumentError if a call is pending */
  checkNone(): void {
    const [run] = this.#runs;
    if (run === undefined) return;
    throw new InvalidArgumentError(
      `simulate: the callback returned while world.run(${JSON.stringify(run.duration)}) was pending: await it. ` +
        "In background work, wait with a timer",
    );
  }
}

/**
 * Calls `listener` if the promise, or a chain that begins with it, enters a race: as a timeout, it is meant to stay
 * pending. `Promise.race()` passes two handlers to `then()`, whereas `await` does not call `then()`.
 */
function onRace<T>(promise: Promise<T>, listener: () => void): Promise<T> {
  const then = promise.then.bind(promise);
  const value: typeof then = (onFulfilled, onRejected) => {
    if (onFulfilled && onRejected) listener();
    return onRace(then(onFulfilled, onRejected), listener);
  };
  // oxlint-disable-next-line unicorn/no-thenable -- it is a promise
  return Object.defineProperty(promise, "then", { value });
}
