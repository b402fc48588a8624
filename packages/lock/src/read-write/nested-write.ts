/** Rejects a call that is blocked by the writer whose asynchronous context it has, if `reentrant` is not set. */
import { InvalidArgumentError } from "@quorate/core";
import { linkSignals, timers } from "@quorate/core/internal";

/** Only time tells a nested call, which its caller awaits, from an unrelated one that has inherited the context. */
const nestedWaitMs = 3_000;

export function nestedWriteError(path: string): InvalidArgumentError {
  const advice = "in the options of ReadWriteLock, set reentrant: true if the call is nested, or else reentrant: false";
  return new InvalidArgumentError(`write lock ${path} is held by the call's own caller; ${advice}`, {
    op: "lock",
    path,
  });
}

/** Aborts the signal of `acquire` if the caller still holds the lock after 3 s. */
export function limitNestedWait<T>(
  path: string,
  isHeldByCaller: () => boolean,
  signal: AbortSignal | undefined,
  acquire: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const unlink = linkSignals(controller, signal);
  const timer = timers.setTimeout(() => {
    if (isHeldByCaller()) controller.abort(nestedWriteError(path));
  }, nestedWaitMs);
  return acquire(controller.signal).finally(() => {
    timers.clearTimeout(timer);
    unlink();
  });
}
