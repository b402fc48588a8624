import type { Lease } from "@quorate/core";
import { hasTimedOut, LinkedQueue, timers, WaiterQueue } from "@quorate/core/internal";
import type { OwnerScope } from "../owner.ts";
import type { Acquirer } from "./layers.ts";
import { LeaseHandle } from "./lease-handle.ts";

/** Lets the owner of a mutex acquire it again without waiting. Calls without an owner go straight through. */
export function withReentrancy(inner: Acquirer, owners: OwnerScope): Acquirer {
  const holds = new ReentrantHolds();
  return (options, signal, waits) => {
    const owner = owners.ownerOf(options);
    const acquire = (): Promise<Lease | undefined> => inner(options, signal, waits);
    return owner === undefined ? acquire() : owners.acquire(owner, () => holds.enter(owner, signal, waits, acquire));
  };
}

/** The holds on one lock, by owner. An owner enters its latest hold, however often it acquires the lock. */
export class ReentrantHolds {
  readonly #holds = new Map<unknown, SharedHold>();
  /** For each owner with an acquisition in flight, whether it is a blocking one. */
  readonly #acquiring = new Map<unknown, boolean>();
  /** The calls that wait for that acquisition. */
  readonly #followers = new Map<unknown, WaiterQueue>();

  /**
   * Enters the owner's hold, and acquires the lock if there is none. Of several concurrent calls, one acquires and the
   * others wait for its result.
   *
   * @returns undefined if `acquire` returns undefined, or if `waits` is false and the owner is already waiting for the
   *   lock
   * @throws the signal's reason; the errors of `acquire`
   */
  async enter(
    owner: unknown,
    signal: AbortSignal | undefined,
    waits: boolean,
    acquire: () => Promise<Lease | undefined>,
  ): Promise<Lease | undefined> {
    while (this.#acquiring.has(owner)) {
      if (this.#acquiring.get(owner) === true && !waits) return undefined;
      await this.#waitForAcquisition(owner, signal);
    }
    const entered = this.#holds.get(owner);
    if (entered?.canEnter === true) {
      this.#wake(owner, "all");
      return entered.enter();
    }
    this.#acquiring.set(owner, waits);
    let wakesAll = !waits;
    try {
      const lease = await acquire();
      wakesAll = true;
      if (lease === undefined) return lease;
      const hold = new SharedHold(lease, () => {
        if (this.#holds.get(owner) === hold) this.#holds.delete(owner);
      });
      this.#holds.set(owner, hold);
      return hold.enter();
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

/** A reference-counted lease, released with its last handle. */
class SharedHold {
  readonly #lease: Lease;
  readonly #onEnd: () => void;
  readonly #handles = new LinkedQueue<Lease>();

  constructor(lease: Lease, onEnd: () => void) {
    this.#lease = lease;
    this.#onEnd = onEnd;
  }

  /** False if the lock is lost, or is only held so that callbacks can stop after their `runTimeoutMs`. */
  get canEnter(): boolean {
    const usable = this.#handles.find((handle) => !hasTimedOut(handle));
    return usable !== undefined && timers.performance.now() < this.#lease.validUntil;
  }

  enter(): Lease {
    const handle: Lease = new LeaseHandle(this.#lease, () => this.#leave(handle));
    this.#handles.add(handle);
    return handle;
  }

  /** @returns whether this was the last handle */
  #leave(handle: Lease): boolean {
    this.#handles.delete(handle);
    if (this.#handles.size > 0) return false;
    this.#onEnd();
    return true;
  }
}
