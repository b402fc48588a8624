import type { Client, Lease, Session } from "@quorate/core";
import { hasTimedOut, LinkedQueue, timers, WaiterQueue } from "@quorate/core/internal";
import { isLostWithZnode, type OwnerScope } from "../owner.ts";
import type { Acquirer } from "./layers.ts";
import { LeaseHandle } from "./lease-handle.ts";

/** Lets the owner of a mutex acquire it again without waiting. Calls without an owner go straight through. */
export function withReentrancy(inner: Acquirer, owners: OwnerScope, client: Client): Acquirer {
  const holds = new ReentrantHolds(client);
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
  readonly #client: Client | undefined;

  constructor(client?: Client) {
    this.#client = client;
  }

  /**
   * Enters the owner's hold, and acquires the lock if there is none. Of several concurrent calls, one acquires and the
   * others wait for its result.
   *
   * @returns undefined if `acquire` returns undefined, or if `waits` is false and the owner is already waiting for the
   *   lock
   * @throws LeaseLostError if the call would wait for the owner's lost hold; the signal's reason; the errors of `acquire`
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
    const existing = this.#holds.get(owner);
    if (existing?.isOwned === true) {
      this.#wake(owner, "all");
      existing.lease.assertHeld();
      return existing.enter();
    }
    this.#acquiring.set(owner, waits);
    let wakesAll = !waits;
    try {
      const lease = await acquire();
      wakesAll = true;
      if (lease === undefined) return lease;
      const hold = new SharedHold(lease, this.#client?.session, () => {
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
  readonly lease: Lease;
  readonly #session: Session | undefined;
  readonly #onEnd: () => void;
  readonly #handles = new LinkedQueue<Lease>();

  constructor(lease: Lease, session: Session | undefined, onEnd: () => void) {
    this.#session = session;
    this.lease = lease;
    this.#onEnd = onEnd;
  }

  /**
   * Whether the znode stays until the owner releases it. Otherwise the owner may enqueue again: the znode is
   * deleted, ends with its session, or only remains so that callbacks can stop after their `runTimeoutMs`.
   */
  get isOwned(): boolean {
    if (this.#handles.find((handle) => !hasTimedOut(handle)) === undefined) return false;
    return timers.performance.now() < this.lease.validUntil || isLostWithZnode(this.lease, this.#session);
  }

  enter(): Lease {
    const handle: Lease = new LeaseHandle(this.lease, () => this.#leave(handle));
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
