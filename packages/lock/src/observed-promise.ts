/**
 * How code uses a promise, or one that `then()`, `catch()` or `finally()` has derived from it.
 *
 * - `awaited`: another promise has adopted it, as `await`, `return` in an async function and `Promise.all()` do.
 *   Libraries such as RxJS do that with two callbacks of `then()`.
 * - `callback`: a callback runs when it resolves. That callback may or may not resume the caller.
 */
export type PromiseUse = "awaited" | "callback";

/** Returns a promise that settles as `promise` does, and reports each use. A `catch()` alone is not a use. */
export function observePromise<T>(promise: Promise<T>, onUse: (use: PromiseUse) => void): Promise<T> {
  return new ObservedPromise(promise, onUse);
}

/** `await` calls `then()` only on a promise of another class than Promise. */
class ObservedPromise<T> extends Promise<T> {
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  readonly #onUse: (use: PromiseUse) => void;

  constructor(promise: Promise<T>, onUse: (use: PromiseUse) => void) {
    super((resolve) => resolve(promise));
    this.#onUse = onUse;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- a subclass of Promise
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    if (typeof onValue === "function") {
      this.#onUse(typeof onError === "function" || isResolveFunction(onValue) ? "awaited" : "callback");
    }
    return new ObservedPromise(super.then(onValue, onError), this.#onUse);
  }

  /** The inherited method passes functions to `then()` that look like those of `await`. */
  override finally(callback?: (() => void) | null): Promise<T> {
    this.#onUse("callback");
    return new ObservedPromise(super.then().finally(callback), this.#onUse);
  }
}

/** The function that resolves a promise is built in, and has no name. */
function isResolveFunction(callback: (value: never) => unknown): boolean {
  return callback.name === "" && /\{\s*\[native code\]\s*\}$/.test(Function.prototype.toString.call(callback));
}
