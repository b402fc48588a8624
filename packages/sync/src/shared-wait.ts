import { onAbort, onBehalfOf, recordCaller } from "@quorate/core/internal";
import { type CallOptions } from "@quorate/core/recipe";

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** Stops listening to its signal. */
  readonly off: () => void;
}

interface Group {
  readonly controller: AbortController;
  readonly waiters: Set<Waiter>;
}

/**
 * Lets calls that start in the same tick share one wait, including its requests and its watch. A later call starts a
 * new wait, because the first one may have read a state that predates that call.
 */
export class SharedWait {
  readonly #wait: (callOptions: CallOptions) => Promise<unknown>;
  /** The group whose wait has not started yet. */
  #next: Group | undefined;

  /** @param wait its signal aborts when all of its callers have given up */
  constructor(wait: (callOptions: CallOptions) => Promise<unknown>) {
    this.#wait = wait;
  }

  /**
   * @param signal must not have aborted yet
   * @throws the errors of the wait; the signal's reason
   */
  join(signal: AbortSignal | undefined): Promise<void> {
    if (this.#next === undefined || this.#next.controller.signal.aborted) {
      this.#next = { controller: new AbortController(), waiters: new Set() };
      void this.#run(this.#next);
    }
    const { controller, waiters } = this.#next;
    return new Promise((resolve, reject) => {
      const off = onAbort(signal, () => {
        waiters.delete(waiter);
        if (waiters.size === 0) controller.abort(signal?.reason);
        reject(signal?.reason);
      });
      const waiter = { resolve, reject, off };
      recordCaller(waiter);
      waiters.add(waiter);
    });
  }

  async #run(group: Group): Promise<void> {
    await Promise.resolve();
    if (this.#next === group) this.#next = undefined;
    const { controller, waiters } = group;
    if (waiters.size === 0) return;
    try {
      await onBehalfOf(waiters, () => this.#wait({ signal: controller.signal, timeoutMs: Number.POSITIVE_INFINITY }));
      for (const { resolve } of waiters) resolve();
    } catch (error) {
      for (const { reject } of waiters) reject(error);
    }
    for (const { off } of waiters) off();
  }
}
