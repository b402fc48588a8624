import { type Client, type Lease, type LeaseTransaction, QuorateError, type Session } from "@quorate/core";
import { LinkedQueue, type NodeLease, onAbort, onceAborted, timers } from "@quorate/core/internal";
import { retryAcrossSessions } from "@quorate/core/recipe";
import type { MutexLine } from "./mutex-line.ts";
import { Entry } from "./owner.ts";
import { followRevocation } from "./revocation.ts";
import { reserveTokens, TokenRange } from "./token-range.ts";

type OnRevoke = ((lease: Lease) => unknown) | undefined;

interface Waiter {
  begin(held: HeldZnode): void;
  fail(error: unknown): void;
}

/** The common znode of all tasks, while it is first in line. */
interface HeldZnode {
  readonly session: Session;
  readonly lease: NodeLease;
  readonly tokens: TokenRange;
  /** The number of turns that may still begin. */
  turnsLeft: number;
  /** Whether the znode was lost or given back. */
  isOver: boolean;
}

/**
 * The tasks of one Mutex object, which line up with one common znode. A holder hands the znode on to the next task, up to `limit` times. Then
 * the znode is deleted, and another one lines up behind all other contenders.
 */
export class HandOffs {
  readonly #client: Client;
  readonly #line: MutexLine;
  readonly #limit: number;
  /** The waiting tasks, the next one first. */
  readonly #waiting = new LinkedQueue<Waiter>();
  /** Whether a znode of these tasks stands in line, or is about to. */
  #isInLine = false;
  /** Whether the last holder read its token. */
  #readsTokens = false;
  /** Ends the wait in line. */
  #ending = new AbortController();
  /** Settles when a task has its turn, or when no znode is left. */
  #handingOn: Promise<void> = Promise.resolve();

  /** @param limit the number of tasks that hold the lock under one znode, one after the other */
  constructor(client: Client, line: MutexLine, limit: number) {
    this.#client = client;
    this.#line = line;
    this.#limit = limit;
  }

  /** @throws the signal's reason, once no unneeded znode is left; the server's refusal; ClosedError */
  acquire(signal: AbortSignal | undefined, onRevoke: OnRevoke): Promise<Lease> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const waiter: Waiter = {
        begin: (held) => {
          unfollow();
          resolve(this.#turn(held, onRevoke));
        },
        fail: (error) => {
          unfollow();
          reject(error);
        },
      };
      const unfollow = onAbort(signal, () => {
        this.#waiting.delete(waiter);
        if (this.#waiting.size > 0) return reject(signal?.reason);
        this.#ending.abort(signal?.reason);
        void this.#handingOn.then(() => reject(signal?.reason));
      });
      this.#waiting.add(waiter);
      this.#lineUp();
    });
  }

  /** @returns undefined if another task or another process holds or waits */
  async tryAcquire(signal: AbortSignal | undefined, onRevoke: OnRevoke): Promise<Lease | undefined> {
    const session = await this.#client.whenConnected({ signal });
    if (this.#isInLine) return undefined;
    this.#isInLine = true;
    let lease: NodeLease | undefined;
    try {
      lease = await this.#line.hold(session, { signal, waits: false });
    } finally {
      if (lease === undefined) this.#leftLine();
    }
    return lease && this.#turn(this.#held(session, lease), onRevoke);
  }

  #lineUp(): void {
    if (this.#isInLine || this.#waiting.size === 0) return;
    this.#isInLine = true;
    this.#ending = new AbortController();
    this.#handingOn = this.#waitInLine(this.#ending.signal);
  }

  async #waitInLine(signal: AbortSignal): Promise<void> {
    let held: HeldZnode;
    try {
      held = await retryAcrossSessions(this.#client, signal, async (session) => {
        let reserved: Promise<void> | undefined;
        const onListing = (): void => {
          // One token for each waiting task, if the tasks read their tokens.
          const count = this.#readsTokens ? Math.min(this.#waiting.size, this.#limit) - 1 : 0;
          reserved = reserveTokens(session, this.#line.line, count);
        };
        const lease = await this.#line.hold(session, { signal, waits: true, onListing });
        return lease && this.#held(session, lease, reserved);
      });
    } catch (error) {
      // Tasks that came after the last one gave up have not asked for anything yet.
      const refused = signal.aborted ? [] : [...this.#waiting];
      for (const waiter of refused) {
        this.#waiting.delete(waiter);
        waiter.fail(error);
      }
      return this.#leftLine();
    }
    await this.#handOn(held);
  }

  #held(session: Session, lease: NodeLease, reserved?: Promise<void>): HeldZnode {
    const tokens = new TokenRange(session, this.#line.line, lease, reserved);
    const held: HeldZnode = { session, lease, tokens, turnsLeft: this.#limit, isOver: false };
    // The next tasks must not wait until the holder of a lost znode releases it.
    onAbort(lease.signal, () => this.#end(held));
    return held;
  }

  /** Gives the znode back if no task waits, or if there is no token for the next one. */
  async #handOn(held: HeldZnode): Promise<void> {
    const hasToken = await held.tokens.hasNext();
    const next = this.#waiting.first;
    if (next !== undefined && hasToken && isHeld(held)) {
      this.#waiting.delete(next);
      return next.begin(held);
    }
    this.#end(held);
    await held.lease[Symbol.asyncDispose]();
  }

  #turn(held: HeldZnode, onRevoke: OnRevoke): Lease {
    held.turnsLeft--;
    const before = held.tokens.last;
    const turn = new Turn(held, (isDecided) => {
      this.#readsTokens = held.tokens.last > before;
      stopRevocation?.();
      if (isDecided && this.#waiting.size > 0 && held.turnsLeft > 0 && isHeld(held)) {
        this.#handingOn = this.#handOn(held);
        return false;
      }
      this.#end(held);
      return true;
    });
    const revoked = (): unknown => {
      held.turnsLeft = 0;
      return onRevoke?.(turn);
    };
    const watched = { path: held.lease.path, signal: turn.signal };
    const stopRevocation = onRevoke && followRevocation(this.#client, held.session, watched, revoked);
    return turn;
  }

  /** Call this before the znode is deleted, so that the next task lines up in the same write. */
  #end(held: HeldZnode): void {
    if (held.isOver) return;
    held.isOver = true;
    this.#leftLine();
  }

  #leftLine(): void {
    this.#isInLine = false;
    this.#lineUp();
  }
}

function isHeld({ isOver, lease }: HeldZnode): boolean {
  return !isOver && timers.performance.now() < lease.validUntil;
}

/** One task's hold of the common znode. */
class Turn extends Entry {
  readonly #held: HeldZnode;
  readonly #controller = new AbortController();
  #token: bigint | undefined;
  /** The number of transactions with an unknown outcome. */
  #undecided = 0;

  /**
   * @param leave receives whether the outcome of every transaction is known. If one is not, the znode must go: the server applies the deletion
   *   after that transaction, which then cannot come late. Returns whether the znode goes.
   */
  constructor(held: HeldZnode, leave: (isDecided: boolean) => boolean) {
    super(held.lease, () => {
      unfollow();
      this.#token ??= held.tokens.last;
      return leave(this.#undecided === 0);
    });
    this.#held = held;
    const { signal } = held.lease;
    const unfollow = onceAborted(signal, () => this.#controller.abort(signal.reason));
  }

  /** Takes a token only on request: the next task can use a token that nobody has seen. */
  override get fencingToken(): bigint {
    this.#token ??= this.#held.tokens.take();
    return this.#token;
  }

  override get signal(): AbortSignal {
    return this.#controller.signal;
  }

  override transaction(): LeaseTransaction {
    const transaction = super.transaction();
    const commit = transaction.commit.bind(transaction);
    const counted: LeaseTransaction["commit"] = async (callOptions) => {
      this.assertHeld();
      this.#undecided++;
      try {
        const results = await commit(callOptions);
        this.#undecided--;
        return results;
      } catch (error) {
        if (!isUndecided(error)) this.#undecided--;
        throw error;
      }
    };
    return Object.assign(transaction, { commit: counted });
  }
}

function isUndecided(error: unknown): boolean {
  return QuorateError.isQuorateError(error) && "outcome" in error && error.outcome === "unknown";
}
