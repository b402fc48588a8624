import type { Client, Lease, Session } from "@quorate/core";
import { hasTimedOut, LinkedQueue, timers } from "@quorate/core/internal";
import { isLostWithZnode, type OwnerScope } from "../owner.ts";
import { OwnerAcquisitions } from "../owner-acquisitions.ts";
import type { Acquirer } from "./layers.ts";
import { LeaseHandle } from "./lease-handle.ts";

/** Lets the owner of a mutex acquire it again without waiting. Calls without an owner go straight through. */
export function withReentrancy(inner: Acquirer, owners: OwnerScope, client: Client): Acquirer {
  const holds = new ReentrantHolds(client);
  return (options, signal, waits, extension) => {
    const owner = owners.ownerOf(options);
    const acquire = (): Promise<Lease | undefined> => inner(options, signal, waits, extension);
    if (owner === undefined) return owners.warnIfStuck(acquire());
    return owners.acquire(owner, () => holds.enter(owner, signal, waits, acquire));
  };
}

/** The holds on one lock, by owner. An owner enters its latest hold, however often it acquires the lock. */
export class ReentrantHolds {
  readonly #holds = new Map<unknown, SharedHold>();
  readonly #acquisitions = new OwnerAcquisitions();
  readonly #client: Client | undefined;

  constructor(client?: Client) {
    this.#client = client;
  }

  /**
   * Enters the owner's hold, and acquires the lock if there is none. See {@link OwnerAcquisitions.run}.
   *
   * @throws LeaseLostError if the call would wait for the owner's lost hold; the signal's reason; the errors of `acquire`
   */
  enter(
    owner: unknown,
    signal: AbortSignal | undefined,
    waits: boolean,
    acquire: () => Promise<Lease | undefined>,
  ): Promise<Lease | undefined> {
    return this.#acquisitions.run(owner, {
      signal,
      waits,
      isHeld: () => this.#holds.get(owner)?.isOwned === true,
      enter: () => {
        const existing = this.#holds.get(owner) as SharedHold;
        existing.lease.assertHeld();
        return existing.enter();
      },
      acquire: async () => {
        const lease = await acquire();
        if (lease === undefined) return lease;
        const hold = new SharedHold(lease, this.#client?.session, () => {
          if (this.#holds.get(owner) === hold) this.#holds.delete(owner);
        });
        this.#holds.set(owner, hold);
        return hold.enter();
      },
    });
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
