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
  #isEnabled = false;
  #onExtended: (() => void) | undefined;
  #beforeStart: (() => Promise<void>) | undefined;
  #onStart: (() => void) | undefined;
  #timeout: Error | undefined;

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  get hasStarted(): boolean {
    return this.#timeout !== undefined;
  }

  /** Makes the timeout extend the call. */
  enable(): void {
    this.#isEnabled = true;
  }

  /** Makes the timeout end the call immediately, which is the default. */
  disable(): void {
    this.#isEnabled = false;
  }

  /** Sets the one listener that is called at the timeout, if the call is extended. */
  onExtended(listener: () => void): void {
    this.#onExtended = listener;
  }

  /** Sets the one callback that delays the start, for requests that may still serve the call. It must not reject. */
  beforeStart(callback: () => Promise<void>): void {
    this.#beforeStart = callback;
  }

  /** Sets the listener that ends the call's current wait for another contender. It replaces that of an earlier wait. */
  onStart(listener: () => void): void {
    this.#onStart = listener;
  }

  start(timeout: Error): void {
    this.#onExtended?.();
    void chain(this.#beforeStart?.(), () => {
      this.#timeout = timeout;
      this.#onStart?.();
    });
  }

  /** @throws the call's TimeoutError */
  throwIfStarted(): void {
    if (this.#timeout !== undefined) throw this.#timeout;
  }
}
