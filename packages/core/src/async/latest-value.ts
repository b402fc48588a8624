import { onAbort } from "./abort.ts";

/**
 * A value whose changes any number of iterators can follow. A slow iterator misses intermediate values and always gets the newest: nothing is queued.
 */
export class LatestValue<T> {
  #value: T;
  #version = 0;
  #ended = false;
  readonly #waiting = new Set<() => void>();

  constructor(value: T) {
    this.#value = value;
  }

  get value(): T {
    return this.#value;
  }

  set(value: T): void {
    if (this.#ended || value === this.#value) return;
    this.#value = value;
    this.#version++;
    this.#wake();
  }

  /** Every iterator finishes once it has seen the last value. */
  end(): void {
    this.#ended = true;
    this.#wake();
  }

  /** Yields the current value and then each newer one. Finishes at `end()`, when the signal aborts, or at once by `return()`. */
  follow(signal?: AbortSignal): AsyncIterableIterator<T, void, undefined> {
    return stoppable(signal, (stopped) => this.#values(stopped));
  }

  async *#values(stopped: AbortSignal): AsyncGenerator<T, void, undefined> {
    for (let seen = -1; !stopped.aborted; ) {
      if (this.#version !== seen) {
        seen = this.#version;
        yield this.#value;
      } else if (this.#ended) {
        return;
      } else {
        await this.#change(stopped);
      }
    }
  }

  /** Resolves at the next change, or as soon as the signal aborts. */
  #change(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake);
        unfollow();
        resolve();
      };
      const unfollow = onAbort(signal, wake);
      this.#waiting.add(wake);
    });
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
  }
}

/**
 * Makes an iteration from a generator whose waits end when its signal aborts: by the caller's `signal` or by `return()`. Both finish the iteration
 * even while `next()` waits, which a bare generator cannot do. Later errors of the generator are dropped.
 */
export function stoppable<T>(
  signal: AbortSignal | undefined,
  generate: (signal: AbortSignal) => AsyncGenerator<T, void, undefined>,
): AsyncIterableIterator<T, void, undefined> {
  const controller = new AbortController();
  const generator = generate(controller.signal);
  // Follows the signal from the first step on: an iteration that never begins leaves nothing behind.
  let unfollow: (() => void) | undefined;
  const follow = (): (() => void) => {
    if (signal?.aborted === true) controller.abort(signal.reason);
    return onAbort(signal, () => controller.abort(signal?.reason));
  };
  const end = async (): Promise<IteratorResult<T, void>> => {
    unfollow?.();
    // Even for an aborted signal, abort() creates a DOMException, which is slow.
    if (!controller.signal.aborted) controller.abort();
    await generator.return();
    return { done: true, value: undefined };
  };
  const iterator: AsyncIterableIterator<T, void, undefined> = {
    next: async () => {
      unfollow ??= follow();
      try {
        const result = controller.signal.aborted ? undefined : await generator.next();
        if (result?.done === false && !controller.signal.aborted) return result;
      } catch (error) {
        if (!controller.signal.aborted) {
          await end();
          throw error;
        }
      }
      return end();
    },
    return: end,
    [Symbol.asyncIterator]: () => iterator,
  };
  return iterator;
}
