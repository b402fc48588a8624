/** What the order needs to know about a lock. */
export interface LockFacts {
  readonly path: string;
  readonly hasWaiters: boolean;
  /** When its oldest holder acquired it. Undefined while it is free. */
  readonly heldSinceMs: number | undefined;
}

interface Seen {
  readonly heldSinceMs: number | undefined;
  readonly handedOffAtMs: number;
  readonly contendedAtMs: number;
}

/** How long a lock keeps its rank after a hand-off, or after its last waiter. */
const settleMs = 10_000;
const never = Number.NEGATIVE_INFINITY;

/**
 * Sorts contended locks first, and then by the age of the hold. Busy locks would swap places at every hand-off, so all
 * locks that have just changed hands count as equally young.
 */
export class LockRanking {
  #seen = new Map<string, Seen>();

  /** Locks of equal rank keep their order. */
  sort<Lock extends LockFacts>(locks: readonly Lock[], nowMs: number): Lock[] {
    const earlier = this.#seen;
    this.#seen = new Map();
    const ranked = locks.map((lock) => {
      const { path, heldSinceMs, hasWaiters } = lock;
      const before = earlier.get(path) ?? { heldSinceMs, handedOffAtMs: never, contendedAtMs: never };
      const handedOffAtMs = before.heldSinceMs === heldSinceMs ? before.handedOffAtMs : nowMs;
      const contendedAtMs = hasWaiters ? nowMs : before.contendedAtMs;
      this.#seen.set(path, { heldSinceMs, handedOffAtMs, contendedAtMs });
      const isBusy = nowMs - handedOffAtMs < settleMs;
      const sinceMs = isBusy || heldSinceMs === undefined ? Number.MAX_SAFE_INTEGER : heldSinceMs;
      return { lock, isContended: nowMs - contendedAtMs < settleMs, sinceMs };
    });
    ranked.sort((a, b) => Number(b.isContended) - Number(a.isContended) || a.sinceMs - b.sinceMs);
    return ranked.map(({ lock }) => lock);
  }
}
