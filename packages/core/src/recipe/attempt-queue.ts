import { onAbort } from "../async/abort.ts";
import { timers } from "../time/timers.ts";
import { isConnectionOrSessionLoss } from "./compare-and-set.ts";

/** An attempt that takes longer lets the next one start: its callback may be slow, or may wait for another change of the same value. Milliseconds. */
const maxTurnMs = 250;

/**
 * Runs attempts to change one znode one at a time, in order. Only one of many concurrent attempts can succeed, so retrying all of them together would
 * take a quadratic number of requests.
 */
export class AttemptQueue {
  readonly #waiting = new Set<(hasTurn: boolean) => void>();
  /** Kept from turn to turn, because a new iterator would have to skip all deleted entries. */
  #next: Iterator<(hasTurn: boolean) => void, undefined> | undefined;

  /** @throws the errors of `attempt`; the signal's reason */
  async run<T>(signal: AbortSignal | undefined, attempt: () => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    if (this.#next === undefined) this.#next = this.#waiting.values();
    else if (!(await this.#turn(signal))) return attempt();
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      timers.clearTimeout(timer);
      this.#startNext();
    };
    const timer = timers.setTimeout(end, maxTurnMs);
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
  #turn(signal: AbortSignal | undefined): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const start = (hasTurn: boolean): void => {
        this.#waiting.delete(start);
        off();
        resolve(hasTurn);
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
    else start(true);
  }
}
