import { onAbort } from "@quorate/core/internal";
import { type CallOptions } from "@quorate/core/recipe";

interface Caller {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** Stops listening to its signal. */
  readonly off: () => void;
}

interface Group {
  readonly controller: AbortController;
  readonly callers: Set<Caller>;
}

/**
 * Lets calls that start together share one wait, with its requests and its watch. A later call starts another wait, because the first one may already
 * have read a state from before that call.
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
      this.#next = { controller: new AbortController(), callers: new Set() };
      void this.#serve(this.#next);
    }
    const { controller, callers } = this.#next;
    return new Promise((resolve, reject) => {
      const off = onAbort(signal, () => {
        callers.delete(caller);
        if (callers.size === 0) controller.abort(signal?.reason);
        reject(signal?.reason);
      });
      const caller = { resolve, reject, off };
      callers.add(caller);
    });
  }

  async #serve(group: Group): Promise<void> {
    await Promise.resolve();
    if (this.#next === group) this.#next = undefined;
    const { controller, callers } = group;
    if (callers.size === 0) return;
    try {
      await this.#wait({ signal: controller.signal, timeoutMs: Number.POSITIVE_INFINITY });
      for (const { resolve } of callers) resolve();
    } catch (error) {
      for (const { reject } of callers) reject(error);
    }
    for (const { off } of callers) off();
  }
}
