import { linkSignals, onAbort } from "./abort.ts";

/**
 * A value that any number of iterators can observe. Nothing is queued: a slow iterator skips intermediate values and
 * gets the latest.
 */
export class LatestValue<T> {
  #value: T;
  #version = 0;
  #ended = false;
  readonly #waiting = new Set<() => void>();

  readonly #whenCurrent: (() => Promise<void> | undefined) | undefined;

  /** @param whenCurrent returns a promise while the value is in doubt. Iterators wait for it before they yield. */
  constructor(value: T, whenCurrent?: () => Promise<void> | undefined) {
    this.#value = value;
    this.#whenCurrent = whenCurrent;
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

  /** Finishes each iterator after it has yielded the last value. */
  end(): void {
    this.#ended = true;
    this.#wake();
  }

  /**
   * Yields the current value and then each newer one. Finishes after `end()`, when the signal aborts, or on `return()`.
   */
  follow(signal?: AbortSignal): AsyncIterableIterator<T, void, undefined> {
    return stoppable(signal, (stopped) => this.#values(stopped));
  }

  async *#values(stopped: AbortSignal): AsyncGenerator<T, void, undefined> {
    for (let seen = -1; !stopped.aborted; ) {
      if (this.#version !== seen) {
        const pending = this.#whenCurrent?.();
        if (pending !== undefined) await pending;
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
        unsubscribe();
        resolve();
      };
      const unsubscribe = onAbort(signal, wake);
      this.#waiting.add(wake);
    });
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
  }
}

/**
 * Wraps a generator in an iterator that the caller's `signal` or `return()` can finish even while `next()` is pending,
 * which a plain generator does not allow. The generator must stop waiting when its signal aborts. Its errors after that
 * are ignored. It can abort that signal itself, with `stop`.
 */
export function stoppable<T>(
  signal: AbortSignal | undefined,
  generate: (signal: AbortSignal, stop: (reason: unknown) => void) => AsyncGenerator<T, void, undefined>,
): AsyncIterableIterator<T, void, undefined> {
  const controller = new AbortController();
  const generator = generate(controller.signal, (reason) => controller.abort(reason));
  // Subscribes on the first next(), so that an iterator that is never started leaves no listener on the signal.
  let unsubscribe: (() => void) | undefined;
  const end = async (): Promise<IteratorResult<T, void>> => {
    unsubscribe?.();
    // Even for an aborted signal, abort() creates a DOMException, which is slow.
    if (!controller.signal.aborted) controller.abort();
    await generator.return();
    return { done: true, value: undefined };
  };
  const iterator: AsyncIterableIterator<T, void, undefined> = {
    next: async () => {
      unsubscribe ??= linkSignals(controller, signal);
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
