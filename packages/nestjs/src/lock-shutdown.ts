import { clampDelay, timers } from "@quorate/core/internal";
import { RunningCalls } from "./running-calls.ts";

/** A call that does not have its lock yet. */
export interface Waiter {
  readonly controller: AbortController;
  readonly path: string;
  /** Whether a running method with `@WithLock()` made the call, with any path. */
  readonly isNested: boolean;
  readonly startedInShutdown: boolean;
  timer?: ReturnType<typeof timers.setTimeout>;
}

/** The lock of a running method. */
interface MethodHold {
  readonly lock: { readonly path: string };
}

/** What a shutdown does to the calls of methods with `@WithLock()`. Their `LockRunner` reports each call. */
export class LockShutdown {
  readonly calls: RunningCalls = new RunningCalls();
  readonly #abandoned = new AbortController();
  /** Aborts when all calls must reject, even if their methods are still running. */
  readonly abandoned: AbortSignal = this.#abandoned.signal;
  readonly #waiters = new Set<Waiter>();
  readonly #holds = new Set<MethodHold>();
  #maxWaitMs: number | undefined;
  /** Set during `finish()`. */
  #graceMs: number | undefined;

  startWaiting(path: string, isNested: boolean): Waiter {
    let maxWaitMs = this.#maxWaitMs;
    if (this.#graceMs !== undefined && !isNested) maxWaitMs = this.#isHeld(path) ? 0 : this.#graceMs;
    const waiter = { controller: new AbortController(), path, isNested, startedInShutdown: maxWaitMs !== undefined };
    this.#waiters.add(waiter);
    if (maxWaitMs !== undefined) abortAfter(waiter, maxWaitMs);
    return waiter;
  }

  stopWaiting(waiter: Waiter): void {
    timers.clearTimeout(waiter.timer);
    this.#waiters.delete(waiter);
  }

  addHold(hold: MethodHold): void {
    this.#holds.add(hold);
  }

  removeHold(hold: MethodHold): void {
    this.#holds.delete(hold);
  }

  /** From now on, rejects each call with AbortedError after it has waited this long for its lock. */
  limitWaits(maxWaitMs: number): void {
    this.#maxWaitMs = maxWaitMs;
    for (const waiter of this.#waiters) abortAfter(waiter, maxWaitMs);
  }

  /** Rejects the calls that are waiting for their locks with AbortedError. */
  abortWaiting(): void {
    for (const waiter of this.#waiters) abortAfter(waiter, 0);
  }

  /**
   * Waits up to `timeoutMs` for the running methods and their nested calls. Other calls get `graceMs` to acquire their
   * locks, because one may be the second step of a job. But a call is rejected with AbortedError if a running method
   * holds its lock: a timer could otherwise keep that method running until the timeout.
   */
  async finish(timeoutMs: number, graceMs = 0): Promise<void> {
    this.#graceMs = graceMs;
    const waiters = [...this.#waiters].filter(({ isNested }) => !isNested);
    // A shutdown hook's call gets its grace even behind a running method, and after `timeoutMs`.
    for (const waiter of waiters)
      abortAfter(waiter, waiter.startedInShutdown || !this.#isHeld(waiter.path) ? graceMs : 0);
    const hasGrace = waiters.some(({ startedInShutdown }) => startedInShutdown);
    if (!(await this.calls.waitForAll(hasGrace ? Math.max(timeoutMs, graceMs) : timeoutMs))) this.abortWaiting();
    this.#graceMs = undefined;
  }

  /** Rejects all calls with AbortedError, even if their methods are still running. */
  abandon(): void {
    this.#abandoned.abort(shuttingDown());
  }

  #isHeld(path: string): boolean {
    return [...this.#holds].some(({ lock }) => lock.path === path);
  }
}

/** Replaces the waiter's earlier limit. A delay of 0 aborts it synchronously. */
function abortAfter(waiter: Waiter, delayMs: number): void {
  const abort = (): void => waiter.controller.abort(shuttingDown());
  timers.clearTimeout(waiter.timer);
  if (delayMs === 0) abort();
  else waiter.timer = timers.setTimeout(abort, clampDelay(delayMs));
}

function shuttingDown(): Error {
  return new Error("the application is shutting down");
}
