import { type Lease, LeaseLostError } from "@quorate/core";
import { forgetHold, LeaseView, timers } from "@quorate/core/internal";

/** One of several handles on a shared lease. Each handle is released separately. */
export class LeaseHandle extends LeaseView {
  readonly #onRelease: () => boolean;
  #released: Promise<void> | undefined;
  #releasedAt = Number.POSITIVE_INFINITY;

  /** @param onRelease called once; returns whether to release the shared lease too */
  constructor(lease: Lease, onRelease: () => boolean) {
    super(lease);
    this.#onRelease = onRelease;
  }

  override get validUntil(): number {
    return Math.min(super.validUntil, this.#releasedAt);
  }

  override assertHeld(): void {
    if (this.#released !== undefined && !this.signal.aborted) {
      throw new LeaseLostError("the lock is no longer held: it was released", { reason: "released" });
    }
    super.assertHeld();
  }

  override release(): Promise<void> {
    return this.#end(() => super.release());
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.#end(() => super[Symbol.asyncDispose]()).catch(() => {});
  }

  #end(releaseShared: () => Promise<void>): Promise<void> {
    this.#releasedAt = Math.min(this.#releasedAt, timers.performance.now());
    forgetHold(this);
    this.#released ??= this.#onRelease() ? releaseShared() : Promise.resolve();
    return this.#released;
  }
}
