import { onAbort } from "../bounds/bounded.ts";

/** A retry that takes longer lets the next one start: its callback may be slow, or may wait for another change of the same value. Milliseconds. */
const maxTurnMs = 250;

/**
 * Runs the retries of conflicting changes one at a time, in order. Only one of many concurrent attempts can succeed, so retrying all of them together
 * would take a quadratic number of requests.
 */
export class RetryTurns {
  readonly #waiting = new Set<() => void>();
  /** Kept from turn to turn, because a new iterator would have to skip all deleted entries. */
  #next: Iterator<() => void, undefined> | undefined;

  /** @throws the errors of `retry`; the signal's reason */
  async run<T>(signal: AbortSignal | undefined, retry: () => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    if (this.#next === undefined) this.#next = this.#waiting.values();
    else await this.#turn(signal);
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      this.#startNext();
    };
    const timer = setTimeout(end, maxTurnMs);
    try {
      return await retry();
    } finally {
      end();
    }
  }

  #turn(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const start = (): void => {
        this.#waiting.delete(start);
        off();
        resolve();
      };
      const off = onAbort(signal, () => {
        this.#waiting.delete(start);
        reject(signal?.reason);
      });
      this.#waiting.add(start);
    });
  }

  #startNext(): void {
    const start = this.#next?.next().value;
    if (start === undefined) this.#next = undefined;
    else start();
  }
}
