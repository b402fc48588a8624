import { pause } from "../async/abort.ts";
import { ClosedError } from "../errors/client-errors.ts";
import { sharedState } from "../runtime/realm.ts";
import { peek } from "../session/peek.ts";
import { timers } from "../time/timers.ts";

type Validity = { readonly validUntil: number };

interface Hold {
  readonly name: string;
  /** Weak, because an ended hold stays in the list until the next sweep. */
  readonly validity: WeakRef<Validity>;
  readonly acquiredAt: number;
}

const holdsByClient = sharedState("holds", () => new WeakMap<object, Holds>());

const pollMs = 10;
const minSweepSize = 32;

/** Uses the same key as `drainOf()`. */
export function holdsOf(client: { readonly closed: Promise<unknown> }): Holds {
  const key = client.closed ?? client;
  let holds = holdsByClient.get(key);
  if (holds === undefined) holdsByClient.set(key, (holds = new Holds(client.closed)));
  return holds;
}

/**
 * The locks and taken items that `client.shutdown()` waits for. It polls them, so any kind of lease can take part, and a
 * release has nothing to report.
 */
export class Holds {
  /** An older hold is not awaited, because it is probably kept for the life of the process. */
  maxAgeMs: number = Number.POSITIVE_INFINITY;
  readonly #closed: Promise<unknown>;
  #holds: Hold[] = [];
  #sweepSize = minSweepSize;
  #isEnding = false;

  constructor(closed: Promise<unknown>) {
    this.#closed = closed;
  }

  /** Calls `acquire`. If the session is about to end, it does so after the close, so that the call fails as usual. */
  begin<T>(acquire: () => Promise<T>): Promise<T> {
    return this.#isOver ? this.#closed.then(acquire) : acquire();
  }

  /**
   * Records a lease that its caller is about to receive. If the session is about to end, it releases the lease instead,
   * and rejects with ClosedError after the close: an earlier unhandled rejection would end the process first.
   *
   * @param validity replaces the lease's `validUntil`. The lease must keep a reference to it.
   */
  add<T extends Validity & AsyncDisposable>(name: string, lease: T, validity: Validity = lease): T | Promise<never> {
    if (this.#isOver) {
      // Without a release, the next holder would wait for `lockDelayMs`, and an item would lose an attempt.
      void lease[Symbol.asyncDispose]();
      return this.#closed.then(() => Promise.reject(new ClosedError(`${name}: the client has shut down`)));
    }
    if (this.#holds.length >= this.#sweepSize) this.#sweep();
    this.#holds.push({ name, validity: new WeakRef(validity), acquiredAt: timers.performance.now() });
    return lease;
  }

  /** Waits for the current holds, and not for later ones. */
  async waitForCurrent(remainingMs: () => number): Promise<void> {
    const current = [...this.#holds];
    while (remainingMs() > 0 && this.#awaitsAny(current)) await pause(Math.min(pollMs, remainingMs()));
  }

  /**
   * Waits until nothing is held. Until then locks are granted, because a holder may need another.
   *
   * @returns the names of the holds that were too old, or have outlasted the wait
   */
  async end(remainingMs: () => number): Promise<string[]> {
    this.#isEnding = true;
    while (this.#awaitsAny(this.#sweep()) && remainingMs() > 0) await pause(Math.min(pollMs, remainingMs()));
    return this.#holds.map(({ name }) => name);
  }

  /** Whether the shutdown's last hold has ended, so that the client is about to close. */
  get #isOver(): boolean {
    return this.#isEnding && !this.#awaitsAny(this.#holds);
  }

  #awaitsAny(holds: readonly Hold[]): boolean {
    const now = timers.performance.now();
    return peek(() => holds.some((hold) => now < hold.acquiredAt + this.maxAgeMs && isHeld(hold, now)));
  }

  #sweep(): readonly Hold[] {
    const now = timers.performance.now();
    this.#holds = peek(() => this.#holds.filter((hold) => isHeld(hold, now)));
    this.#sweepSize = Math.max(minSweepSize, 2 * this.#holds.length);
    return this.#holds;
  }
}

function isHeld({ validity }: Hold, now: number): boolean {
  return now < (validity.deref()?.validUntil ?? 0);
}
