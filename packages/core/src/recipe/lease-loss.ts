import type { LeaseLostError } from "../errors/client-errors.ts";

/** Whether a lease is lost, as an error and as a signal. It makes the signal on demand: that is costly, and most leases end before anybody asks. */
export class LeaseLoss {
  #error: LeaseLostError | undefined;
  #controller: AbortController | undefined;

  /** Undefined until the lease is lost. */
  get error(): LeaseLostError | undefined {
    return this.#error;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#error !== undefined) this.#controller.abort(this.#error);
    return this.#controller.signal;
  }

  /**
   * The first error counts, and later calls do nothing.
   *
   * @param tidy runs before the listeners of the signal, so that they see a lease that has ended
   */
  record(error: LeaseLostError, tidy: () => void): void {
    if (this.#error !== undefined) return;
    this.#error = error;
    tidy();
    this.#controller?.abort(error);
  }
}
