/**
 * A plain value where possible. Codecs and most schemas are synchronous, and avoiding a promise lowers the latency from
 * event to value.
 */
export type MaybePromise<T> = T | Promise<T>;

export function isPromise(value: unknown): value is Promise<unknown> {
  return typeof (value as { readonly then?: unknown } | null | undefined)?.then === "function";
}

export function chain<A, B>(value: MaybePromise<A>, next: (value: A) => MaybePromise<B>): MaybePromise<B> {
  return isPromise(value) ? value.then(next) : next(value);
}

/** Calls `run`, and turns a synchronous exception into a rejection. Unlike an async function, it adds no promise. */
export function attempted<T>(run: () => Promise<T>): Promise<T> {
  try {
    return Promise.resolve(run());
  } catch (error) {
    return Promise.reject(error);
  }
}

/** Like `Promise.all()`, but rejects only after all branches have settled, so that none outlives the call. */
export function awaitAll<T>(branches: readonly Promise<T>[]): Promise<T[]> {
  return Promise.allSettled(branches).then(() => Promise.all(branches));
}

const settled = Promise.resolve();

/**
 * Runs a callback in a microtask. `queueMicrotask()` is several times slower, because Node.js creates an AsyncResource
 * for each call.
 */
export function soon(run: () => void): void {
  void settled.then(run);
}
