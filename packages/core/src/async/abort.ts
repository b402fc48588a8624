import { clampDelay, timers } from "../time/timers.ts";

interface ListenerGroup {
  readonly listeners: Set<() => void>;
  /** The only listener that is registered on the signal itself. */
  readonly dispatch: () => void;
  isMassAbort: boolean;
}

const massAbortThreshold = 100;

const groups = new WeakMap<AbortSignal, ListenerGroup>();

/**
 * Calls `listener` once when the signal aborts, and never if it has already aborted. All listeners share one event
 * listener on the signal: a session's signal can have dozens, and Node.js 20 warns of a leak when there are more than
 * ten.
 *
 * @returns a function that removes the listener
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined || signal.aborted) return () => {};
  const { listeners, dispatch } = groupOf(signal);
  // A wrapper, so that the same function can be registered twice.
  const wrapper = (): void => listener();
  listeners.add(wrapper);
  return () => {
    if (!listeners.delete(wrapper) || listeners.size > 0 || signal.aborted) return;
    groups.delete(signal);
    signal.removeEventListener("abort", dispatch);
  };
}

/** Like `onAbort`, but calls `listener` immediately if the signal has already aborted. */
export function onceAborted(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted === true) listener();
  return onAbort(signal, listener);
}

/**
 * Aborts the controller with the reason of the first signal that aborts, or has aborted.
 *
 * @returns a function that removes the listeners, which would otherwise stay on a long-lived signal
 */
export function linkSignals(controller: AbortController, ...signals: readonly (AbortSignal | undefined)[]): () => void {
  const removers = signals.map((signal) => onceAborted(signal, () => controller.abort(signal?.reason)));
  return () => {
    for (const remove of removers) remove();
  };
}

function groupOf(signal: AbortSignal): ListenerGroup {
  const existing = groups.get(signal);
  if (existing !== undefined) return existing;
  const listeners = new Set<() => void>();
  const dispatch = (): void => {
    group.isMassAbort = listeners.size > massAbortThreshold;
    // As with EventTarget, a listener that an earlier one removes is not called.
    for (const listener of listeners) listener();
  };
  const group = { listeners, dispatch, isMassAbort: false };
  groups.set(signal, group);
  signal.addEventListener("abort", dispatch, { once: true });
  return group;
}

/** Whether the signal had more than 100 listeners when it aborted. */
export function isMassAbort(signal: AbortSignal): boolean {
  return groups.get(signal)?.isMassAbort ?? false;
}

/** Resolves after `delayMs` (at most 24 days), or as soon as one of the signals aborts. */
export function pause(delayMs: number, ...signals: readonly (AbortSignal | undefined)[]): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      timers.clearTimeout(timer);
      for (const unsubscribe of subscriptions) unsubscribe();
      resolve();
    };
    const timer = timers.setTimeout(finish, clampDelay(delayMs));
    const subscriptions = signals.map((signal) => onAbort(signal, finish));
    if (signals.some((signal) => signal?.aborted === true)) finish();
  });
}

/** Resolves with true as soon as `work` resolves, or with false after the timeout. Rejects if `work` does so in time. */
export function resolvesWithin(timeoutMs: number, work: Promise<unknown>): Promise<boolean> {
  const over = new AbortController();
  return Promise.race([work.then(() => true), pause(timeoutMs, over.signal).then(() => false)]).finally(() =>
    over.abort(),
  );
}

/** Resolves as soon as one of the signals aborts. It does not keep the process alive. */
export function untilAborted(...signals: readonly AbortSignal[]): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      for (const unsubscribe of subscriptions) unsubscribe();
      resolve();
    };
    const subscriptions = signals.map((signal) => onAbort(signal, finish));
    if (signals.some(({ aborted }) => aborted)) finish();
  });
}
