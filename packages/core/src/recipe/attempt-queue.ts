import { onAbort } from "../async/abort.ts";
import { LinkedQueue } from "../async/linked-queue.ts";
import { timers } from "../time/timers.ts";
import { isConnectionOrSessionLoss } from "./compare-and-set.ts";

/** After this time the next attempt starts anyway: the callback may be slow, or may be waiting for another change to the same value. */
const maxExclusiveMs = 250;

/**
 * Runs attempts to change one znode one at a time, in order. Only one of many concurrent attempts can succeed, so retrying all of them together would
 * take a quadratic number of requests.
 */
export class AttemptQueue {
  readonly #waiting = new LinkedQueue<(isExclusive: boolean) => void>();
  #isBusy = false;

  /** @throws the errors of `attempt`; the signal's reason */
  async run<T>(signal: AbortSignal | undefined, attempt: () => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    if (!this.#isBusy) this.#isBusy = true;
    else if (!(await this.#wait(signal))) return attempt();
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      timers.clearTimeout(timer);
      this.#startNext();
    };
    const timer = timers.setTimeout(end, maxExclusiveMs);
    try {
      return await attempt();
    } catch (error) {
      // Without a server each attempt waits for its own timeout. These waits must not add up.
      if (isConnectionOrSessionLoss(error)) for (const start of [...this.#waiting]) start(false);
      throw error;
    } finally {
      end();
    }
  }

  /** @returns false if all waiting attempts start together */
  #wait(signal: AbortSignal | undefined): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const start = (isExclusive: boolean): void => {
        this.#waiting.delete(start);
        off();
        resolve(isExclusive);
      };
      const off = onAbort(signal, () => {
        this.#waiting.delete(start);
        reject(signal?.reason);
      });
      this.#waiting.add(start);
    });
  }

  #startNext(): void {
    const start = this.#waiting.first;
    if (start === undefined) this.#isBusy = false;
    else start(true);
  }
}
