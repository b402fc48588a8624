import type { Lease } from "@quorate/core";
import { WaiterQueue } from "@quorate/core/internal";

/** One call of an owner. */
export interface OwnerCall<Held> {
  readonly signal: AbortSignal | undefined;
  readonly waits: boolean;
  readonly isHeld: () => boolean;
  /** Returns another lease on the owner's hold. */
  readonly enter: () => Promise<Held | undefined> | Held;
  readonly acquire: () => Promise<Held | undefined>;
}

/**
 * Lets only one call of each owner acquire a lock at a time. The owner's other calls wait for the result and then share
 * the hold, because they would wait for their own owner if they enqueued too.
 */
export class OwnerAcquisitions {
  /** For each owner with an acquisition in flight, whether it is a blocking one. */
  readonly #acquiring = new Map<unknown, boolean>();
  /** The calls that wait for that acquisition. */
  readonly #followers = new Map<unknown, WaiterQueue>();

  /** Whether a blocking acquisition of this owner is in flight. */
  isWaiting(owner: unknown): boolean {
    return this.#acquiring.get(owner) === true;
  }

  /**
   * Enters the owner's hold, and acquires the lock if there is none.
   *
   * @returns undefined if `acquire` returns undefined, or if `waits` is false and the owner is already waiting for the
   *   lock
   * @throws the signal's reason; the errors of `enter` and `acquire`
   */
  async run<Held extends Lease>(owner: unknown, call: OwnerCall<Held>): Promise<Held | undefined> {
    const { signal, waits } = call;
    while (this.#acquiring.has(owner)) {
      if (!waits && this.isWaiting(owner)) return undefined;
      await this.#waitForAcquisition(owner, signal);
    }
    if (call.isHeld()) {
      this.#wake(owner, "all");
      return call.enter();
    }
    this.#acquiring.set(owner, waits);
    let wakesAll = !waits;
    try {
      const lease = await call.acquire();
      wakesAll = true;
      return lease;
    } finally {
      this.#acquiring.delete(owner);
      // After a failed wait the next call takes over. Waking all of them each time would cost quadratic time.
      this.#wake(owner, wakesAll ? "all" : "first");
    }
  }

  #wake(owner: unknown, count: "first" | "all"): void {
    const followers = this.#followers.get(owner);
    if (count === "all") followers?.wakeAll();
    else followers?.wakeFirst();
    this.#dropIfEmpty(owner);
  }

  /** Resolves when the call has to check the owner's hold again; rejects with the signal's reason. */
  #waitForAcquisition(owner: unknown, signal: AbortSignal | undefined): Promise<void> {
    const followers = this.#followers.get(owner) ?? new WaiterQueue();
    const waiting = followers.wait(signal, () => this.#dropIfEmpty(owner));
    if (followers.size > 0) this.#followers.set(owner, followers);
    return waiting;
  }

  #dropIfEmpty(owner: unknown): void {
    if (this.#followers.get(owner)?.size === 0) this.#followers.delete(owner);
  }
}
