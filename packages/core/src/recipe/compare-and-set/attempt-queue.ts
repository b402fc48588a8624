import { WaiterQueue } from "../../async/waiter-queue.ts";
import { isConnectionOrSessionLoss } from "../../errors/outcome.ts";
import { timers } from "../../time/timers.ts";

/**
 * Runs attempts to change one znode one at a time, in order. Only one of many concurrent attempts can succeed, so
 * retrying all of them together would take a quadratic number of requests.
 */
export class AttemptQueue {
  /** Woken with false if all waiting attempts start together. */
  readonly #waiting = new WaiterQueue<boolean>();
  readonly #maxExclusiveMs: number;
  #isBusy = false;

  /**
   * @param maxExclusiveMs after this time the next attempt starts anyway: the callback may be slow, or may be waiting
   *   for another change to the same value
   */
  constructor(maxExclusiveMs = 250) {
    this.#maxExclusiveMs = maxExclusiveMs;
  }

  /** @throws the errors of `attempt`; the signal's reason */
  async run<T>(signal: AbortSignal | undefined, attempt: () => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    if (!this.#isBusy) this.#isBusy = true;
    else if (!(await this.#waiting.wait(signal))) return attempt();
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      timers.clearTimeout(timer);
      this.#isBusy = this.#waiting.wakeFirst(true);
    };
    const timer = timers.setTimeout(end, this.#maxExclusiveMs);
    try {
      return await attempt();
    } catch (error) {
      // Without a server each attempt waits for its own timeout. These waits must not add up.
      if (isConnectionOrSessionLoss(error)) this.#waiting.wakeAll(false);
      throw error;
    } finally {
      end();
    }
  }
}
