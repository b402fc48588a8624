/** A plain value where possible: codecs and most schemas are synchronous, and the way from event to value stays short. */
export type MaybePromise<T> = T | Promise<T>;

export function isPromise(value: unknown): value is Promise<unknown> {
  return typeof (value as { readonly then?: unknown } | null | undefined)?.then === "function";
}

export function chain<A, B>(value: MaybePromise<A>, next: (value: A) => MaybePromise<B>): MaybePromise<B> {
  return isPromise(value) ? value.then(next) : next(value);
}

const settled = Promise.resolve();

/** Runs something after the code that runs now. Node.js makes an AsyncResource for each `queueMicrotask()`, which costs several times as much. */
export function soon(run: () => void): void {
  void settled.then(run);
}
