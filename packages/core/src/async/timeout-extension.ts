import { chain } from "./promises.ts";

/**
 * Lets a call that waits for a lock use its cleanup time to complete a handover. In an overloaded wait queue, the first
 * waiter is always about to time out. Without the extension it would do so during the round trips of the handover, and
 * so would every waiter after it.
 *
 * During the extension, a call sends requests but no longer waits for other contenders. Its signal aborts only when the
 * extension ends.
 *
 * @internal
 */
export class TimeoutExtension {
  /** Whether the timeout starts the extension. Otherwise the timeout ends the call immediately. */
  isEnabled = false;
  /** Called at the timeout, ahead of `beforeStart`. */
  onTimeout: (() => void) | undefined;
  /** Ends the call's current wait for another contender. */
  onStart: (() => void) | undefined;
  /** Delays the start for requests that may still serve the call. It must not reject. */
  beforeStart: (() => Promise<void>) | undefined;
  #timeout: Error | undefined;

  get hasStarted(): boolean {
    return this.#timeout !== undefined;
  }

  start(timeout: Error): void {
    this.onTimeout?.();
    void chain(this.beforeStart?.(), () => {
      this.#timeout = timeout;
      this.onStart?.();
    });
  }

  /** @throws the call's TimeoutError */
  throwIfStarted(): void {
    if (this.#timeout !== undefined) throw this.#timeout;
  }
}
