import { clampDelay, timers } from "../time/timers.ts";

interface Followers {
  readonly listeners: Set<() => void>;
  /** The one listener on the signal itself. */
  readonly tell: () => void;
  /** Whether the signal had more than `crowd` listeners when it aborted. */
  isCrowded: boolean;
}

const crowd = 100;

const followers = new WeakMap<AbortSignal, Followers>();

/**
 * Calls `listener` once, when the signal aborts; never if it has aborted already. All followers of a signal share one listener on it: a session's
 * signal, or a signal given to many calls, has dozens of followers, and Node.js 20 warns of a leak from the eleventh listener on.
 *
 * @returns a function that stops following
 */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined || signal.aborted) return () => {};
  const { listeners, tell } = followersOf(signal);
  const own = (): void => listener();
  listeners.add(own);
  return () => {
    if (!listeners.delete(own) || listeners.size > 0 || signal.aborted) return;
    followers.delete(signal);
    signal.removeEventListener("abort", tell);
  };
}

/** Like `onAbort`, but calls `listener` at once if the signal has aborted already. */
export function onceAborted(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted === true) listener();
  return onAbort(signal, listener);
}

function followersOf(signal: AbortSignal): Followers {
  const known = followers.get(signal);
  if (known !== undefined) return known;
  const listeners = new Set<() => void>();
  const tell = (): void => {
    added.isCrowded = listeners.size > crowd;
    // An earlier listener can remove a later one, which is then not called, as with the signal's own listeners.
    for (const listener of listeners) listener();
  };
  const added = { listeners, tell, isCrowded: false };
  followers.set(signal, added);
  signal.addEventListener("abort", tell, { once: true });
  return added;
}

/** Whether the signal had more than 100 listeners when it aborted. */
export function isMassAbort(signal: AbortSignal): boolean {
  return followers.get(signal)?.isCrowded ?? false;
}

/** Resolves after this time, 24 days at most, or as soon as one of the signals aborts. */
export function pause(delayMs: number, ...signals: readonly (AbortSignal | undefined)[]): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      timers.clearTimeout(timer);
      for (const unfollow of following) unfollow();
      resolve();
    };
    const timer = timers.setTimeout(finish, clampDelay(delayMs));
    const following = signals.map((signal) => onAbort(signal, finish));
    if (signals.some((signal) => signal?.aborted === true)) finish();
  });
}
