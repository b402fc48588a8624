import { type Lease, LeaseLostError, type LeaseTransaction } from "@quorate/core";
import { timers } from "@quorate/core/internal";

/** One of several handles on a shared lease. Each handle is released separately. */
export class LeaseHandle implements Lease {
  readonly #lease: Lease;
  readonly #onRelease: () => boolean;
  #released: Promise<void> | undefined;
  #releasedAt = Number.POSITIVE_INFINITY;

  /** @param onRelease called once; returns whether to release the shared lease too */
  constructor(lease: Lease, onRelease: () => boolean) {
    this.#lease = lease;
    this.#onRelease = onRelease;
  }

  get fencingToken(): bigint {
    return this.#lease.fencingToken;
  }

  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  get validUntil(): number {
    return Math.min(this.#lease.validUntil, this.#releasedAt);
  }

  assertHeld(): void {
    if (this.#released !== undefined && !this.signal.aborted) {
      throw new LeaseLostError("the lock is no longer held: it was released", { reason: "released" });
    }
    this.#lease.assertHeld();
  }

  transaction(): LeaseTransaction {
    return this.#lease.transaction();
  }

  release(): Promise<void> {
    return this.#end(() => this.#lease.release());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#end(async () => this.#lease[Symbol.asyncDispose]()).catch(() => {});
  }

  #end(releaseShared: () => Promise<void>): Promise<void> {
    this.#releasedAt = Math.min(this.#releasedAt, timers.performance.now());
    this.#released ??= this.#onRelease() ? releaseShared() : Promise.resolve();
    return this.#released;
  }
}
