import { AsyncLocalStorage } from "node:async_hooks";
import { type Lease, LeaseLostError, type LeaseTransaction } from "@quorate/core";
import { isPromise, LinkedQueue, onAbort, timers } from "@quorate/core/internal";
import { type CallOptions } from "@quorate/core/recipe";

/** A call of `run()` whose callback is the owner of one lock. */
interface Run {
  readonly scope: OwnerScope;
  readonly owner: unknown;
  /** False after the callback has settled. Timers and promises that it started keep the asynchronous context longer. */
  isActive: boolean;
}

interface Context {
  /** The owner of the innermost `runAsOwner()`. */
  readonly owner: unknown;
  /** The calls of `run()` inside that, the innermost last. */
  readonly runs: readonly Run[];
}

const contexts = new AsyncLocalStorage<Context>();

/** Decides which owner acquires one lock. */
export class OwnerScope {
  /** The `owner` option, else the owner of an enclosing `run()` of this lock that has not ended, else the owner of `runAsOwner()`. */
  ownerOf({ owner }: { readonly owner?: unknown }): unknown {
    const context = contexts.getStore();
    return (
      owner ?? context?.runs.findLast(({ scope, isActive }) => scope === this && isActive)?.owner ?? context?.owner
    );
  }

  /** Runs `callback` as an owner of this lock only, and only until it settles. */
  async run<T>(owner: unknown, callback: () => Promise<T> | T): Promise<T> {
    const outer = contexts.getStore();
    const run: Run = { scope: this, owner, isActive: true };
    const others = outer?.runs.filter(({ isActive }) => isActive) ?? [];
    try {
      const result = contexts.run({ owner: outer?.owner, runs: [...others, run] }, callback);
      return isPromise(result) ? await result : result;
    } finally {
      run.isActive = false;
    }
  }
}

/**
 * Runs `body` as an owner. This owner acquires all locks that the body asks for, however deep in asynchronous calls, unless a call names another
 * owner. It stays the owner of timers and promises that outlive the body. Concurrent calls of one owner do not exclude each other.
 *
 * @param owner compared by identity (`Object.is`)
 */
export function runAsOwner<T>(owner: unknown, body: () => T): T {
  return contexts.run({ owner, runs: [] }, body);
}

/** The same options with another owner. The bounds are read by name because they may be inherited, as the `signal` of an AbortController is. */
export function withOwner<Options extends CallOptions>(options: Options, owner: unknown): Options {
  return { ...options, signal: options.signal, timeoutMs: options.timeoutMs, owner };
}

/** The holds of one lock by owner. Each owner has one hold, however often it acquires the lock. */
export class Holds {
  readonly #holds = new Map<unknown, SharedHold>();
  /** For each owner with an acquisition in flight, whether that waits for other holders. */
  readonly #acquiring = new Map<unknown, boolean>();
  /** The calls that wait for that acquisition. */
  readonly #followers = new Map<unknown, LinkedQueue<() => void>>();

  /**
   * Enters the hold of this owner, or acquires it. Of several calls at once one acquires, and the others wait for its result.
   *
   * @throws the signal's reason; errors of `acquire`
   */
  enter(owner: unknown, signal: AbortSignal | undefined, acquire: () => Promise<Lease>): Promise<Lease> {
    return this.#enter(owner, signal, true, acquire);
  }

  /**
   * As `enter()`, but never waits for a call that waits for other holders.
   *
   * @returns undefined if `acquire` returns that, or if the owner stands in line already
   */
  tryEnter(
    owner: unknown,
    signal: AbortSignal | undefined,
    acquire: () => Promise<Lease | undefined>,
  ): Promise<Lease | undefined> {
    return this.#enter(owner, signal, false, acquire);
  }

  async #enter<Got extends Lease | undefined>(
    owner: unknown,
    signal: AbortSignal | undefined,
    waits: boolean,
    acquire: () => Promise<Got>,
  ): Promise<Lease | Got> {
    while (this.#acquiring.has(owner)) {
      // A call that does not wait may get nothing here.
      if (this.#acquiring.get(owner) === true && !waits) return undefined as Got;
      await this.#follow(owner, signal);
    }
    const entered = this.#holds.get(owner);
    if (entered?.isHeld === true) {
      this.#wakeAll(owner);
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
      if (wakesAll) this.#wakeAll(owner);
      else this.#followers.get(owner)?.first?.();
    }
  }

  #wakeAll(owner: unknown): void {
    for (const wake of [...(this.#followers.get(owner) ?? [])]) wake();
  }

  /** Resolves when the call has to check the owner's hold again; rejects with the signal's reason. */
  #follow(owner: unknown, signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    const followers = this.#followers.get(owner) ?? new LinkedQueue();
    this.#followers.set(owner, followers);
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        offAbort();
        followers.delete(wake);
        if (followers.size === 0) this.#followers.delete(owner);
      };
      const wake = (): void => {
        leave();
        resolve();
      };
      const offAbort = onAbort(signal, () => {
        leave();
        reject(signal?.reason);
      });
      followers.add(wake);
    });
  }
}

/** A hold that is given back after every entrant has left. */
export class SharedHold {
  readonly #lease: Lease;
  readonly #onEnd: () => void;
  #entered = 0;
  #isOver = false;

  constructor(lease: Lease, onEnd: () => void) {
    this.#lease = lease;
    this.#onEnd = onEnd;
  }

  get isHeld(): boolean {
    return !this.#isOver && timers.performance.now() < this.#lease.validUntil;
  }

  enter(): Lease {
    this.#entered++;
    return new Entry(this.#lease, () => this.#leave());
  }

  /** @returns whether the last entrant has left */
  #leave(): boolean {
    if (--this.#entered > 0) return false;
    this.#isOver = true;
    this.#onEnd();
    return true;
  }
}

/** The lease of one entrant of a hold. */
export class Entry implements Lease {
  readonly #lease: Lease;
  readonly #leave: () => boolean;
  #released: Promise<void> | undefined;
  #releasedAt = Number.POSITIVE_INFINITY;

  /** @param leave tells whether the hold ends with this entry */
  constructor(lease: Lease, leave: () => boolean) {
    this.#lease = lease;
    this.#leave = leave;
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

  #end(giveBack: () => Promise<void>): Promise<void> {
    this.#releasedAt = Math.min(this.#releasedAt, timers.performance.now());
    this.#released ??= this.#leave() ? giveBack() : Promise.resolve();
    return this.#released;
  }
}
