/**
 * Admits waiters out of turn. A waiter need not be first if the free permits cover it and all waiters before it, and all
 * of those have the same limit and want no more permits than it does.
 *
 * This only ends waits early. Each waiter also waits for its turn, and `Permits.take()` alone decides what is granted.
 *
 * A session counts the free permits when a call enqueues, and when the nearest waiter that blocks its oldest call leaves.
 * It does not watch the permits, and a waiter that is taking its permits counts twice. So after a stalled waiter, a call
 * can wait for its turn although permits are spare.
 *
 * A concurrent try or a lowered limit can remove the permits that a waiter has left for an earlier request, which keeps
 * its position. A try for several permits enqueues, so it can fail until the admitted waiters' znodes are deleted.
 *
 * @module
 */
import type { Session } from "@quorate/core";
import {
  type ContenderNode,
  DeletionWatch,
  fitsOutOfTurn,
  inBackground,
  joinPath,
  type Listing,
  sessionLocal,
} from "@quorate/core/internal";
import type { Contender } from "@quorate/core/recipe";
import { type PermitRequest, wantedBy } from "./demand.ts";
import type { PermitCount, Permits } from "./permits.ts";

export type WaiterState =
  /** Its position is not known yet. */
  | { readonly kind: "enqueuing" }
  /** It waits for its turn, or to be admitted before that. */
  | { readonly kind: "waiting"; readonly node: ContenderNode }
  /** It takes its permits only in its turn: it is first, or an error has ended its attempt out of turn. */
  | { readonly kind: "in-turn" }
  /** It is creating its permits. `isGranted` never rejects. */
  | { readonly kind: "taking"; readonly isGranted: Promise<boolean> };

export interface Admissible {
  readonly request: PermitRequest;
  readonly state: WaiterState;
  /** Whether the call has timed out or was aborted. */
  readonly isLeaving: boolean;
  /**
   * Takes the permits out of turn, and keeps them only if `earlier` resolves to true.
   *
   * @returns `isGranted` of the new state
   */
  admit(node: ContenderNode, earlier: Promise<boolean> | undefined): Promise<boolean>;
}

/**
 * A listing may contain this many waiters for each call that it could admit. In turn, a session's consecutive waiters
 * need no listings, so this keeps their cost linear.
 */
const namesPerCall = 128;

/** Each count after a timeout takes a round trip of the time that the call has to delete its znode. */
const maxLateCounts = 3;

const instancesOf = sessionLocal(() => new Map<string, SparePermits>());

/** Admits the waiters of one session that have the same semaphore and limit, in call order. They share its reads. */
export class SparePermits {
  /** `isGranted` of the waiter that was admitted last. */
  lastAdmitted: Promise<boolean> | undefined;
  /** The count in flight. It resolves after the waiters that it covers are admitted. */
  counting: Promise<void> | undefined;
  readonly #session: Session;
  readonly #permits: Permits;
  /** In call order. */
  readonly #waiters = new Set<Admissible>();
  /** The limit and the free permits in the latest count. */
  #limit = 0;
  #free = 0;
  /** The wait queue just before that count, if it was listed. */
  #listing: Listing | undefined;
  /** The waiters of other sessions in the latest listing. Each call that leaves reduces it, so that counts resume. */
  #otherWaiters = 0;
  /** Caches the permits that the waiters in the listing want, by their index. */
  #wanted: number[] = [];
  /** The oldest waiter that has not been admitted, and is not leaving. */
  #next: Admissible | undefined;
  /** The next count is due when this waiter has left the queue. */
  #blocker: { readonly name: string; readonly watch: DeletionWatch } | undefined;
  #admitting: Promise<void> | undefined;

  private constructor(session: Session, permits: Permits) {
    this.#session = session;
    this.#permits = permits;
  }

  static join(waiter: Admissible, permits: Permits): SparePermits {
    const { session } = waiter.request;
    const instance = instancesOf(session).get(permits.key) ?? new SparePermits(session, permits);
    instancesOf(session).set(permits.key, instance);
    instance.#waiters.add(waiter);
    return instance;
  }

  leave(waiter: Admissible): void {
    if (this.#waiters.delete(waiter) && this.#waiters.size === 0) instancesOf(this.#session).delete(this.#permits.key);
    this.#otherWaiters = Math.max(0, this.#otherWaiters - namesPerCall);
    void this.update();
  }

  /** Whether a later call was admitted while this one was leaving. */
  hasPassed(waiter: Admissible): boolean {
    return !this.#waiters.has(waiter);
  }

  /**
   * @param count undefined after a count or a take has failed, which invalidates the earlier counts
   * @param listing the wait queue just before the count
   */
  report(count: PermitCount | undefined, listing?: Listing): void {
    this.#limit = count?.limit ?? 0;
    this.#free = count === undefined ? 0 : count.limit - count.used;
    this.#listing = listing;
    this.#wanted = [];
    if (listing !== undefined) this.#otherWaiters = Math.max(0, listing.names.length - this.#waiters.size);
  }

  /** Call it after a report or a change of state. The waiters that one response wakes are admitted together. */
  update(): Promise<void> {
    return (this.#admitting ??= Promise.resolve().then(() => {
      this.#admitting = undefined;
      inBackground(() => this.#admit());
    }));
  }

  /**
   * In an overloaded queue, the waiters that a count covers have all timed out by the time of its response. So the
   * session's next waiter keeps its position after its timeout, while permits are spare and those before it are leaving.
   */
  async countBeforeLeaving(waiter: Admissible): Promise<void> {
    // With so low a limit, a count rarely admits the call, and distant servers leave no time for a handover after it.
    if (this.#limit <= 2 * waiter.request.permits) return;
    for (let counts = 0; counts < maxLateCounts && this.#next === waiter; counts++) {
      const blocker = this.#blocker?.name;
      if (blocker !== undefined) this.#count();
      await this.counting;
      if (this.#blocker?.name === blocker) return;
    }
  }

  /** Admits the waiters up to the first one that the latest count does not cover. */
  #admit(): void {
    let earlier: Promise<boolean> | undefined;
    const leaving: Admissible[] = [];
    for (const waiter of this.#waiters) {
      const { state, request } = waiter;
      if (state.kind === "taking") earlier = state.isGranted;
      // In an overloaded queue the oldest call is always leaving, so the others must not wait for it.
      else if (waiter.isLeaving) leaving.push(waiter);
      else if (state.kind !== "waiting" || !fitsOutOfTurn(this.#session, this.#permits.queue, request.permits)) break;
      else {
        this.#next = waiter;
        const blocker = this.#blockerOf(state.node, request.permits);
        if (blocker !== undefined) return this.#countAfter(blocker, state.node, request.permits);
        for (const passed of leaving.splice(0)) this.#waiters.delete(passed);
        earlier = this.lastAdmitted = waiter.admit(state.node, earlier);
      }
    }
    this.#next = undefined;
    this.#watch(undefined);
  }

  /** Counts again as soon as that could admit `next`. With few permits to spare, `next` just waits for its turn. */
  #countAfter(blocker: string, next: ContenderNode, permits: number): void {
    if (this.counting !== undefined || !this.#isWorthCounting(permits)) this.#watch(undefined);
    else if (blocker === next.name) this.#count();
    else this.#watch(blocker);
  }

  /**
   * Whether a count could admit a call for every `namesPerCall` waiters, and still leave the permits for one that is
   * served in turn. A count admits no request after a larger one.
   */
  #isWorthCounting(nextPermits: number): boolean {
    let left = this.#free - nextPermits;
    let previous = 0;
    let names = 0;
    for (const { state, request, isLeaving } of this.#waiters) {
      if (names >= this.#waiters.size + this.#otherWaiters) break;
      if (state.kind === "taking" || isLeaving) continue;
      left -= request.permits;
      if (left < 0 || request.permits < previous) return false;
      previous = request.permits;
      names += namesPerCall;
    }
    return true;
  }

  #watch(name: string | undefined): void {
    if (name === this.#blocker?.name) return;
    this.#blocker?.watch.stop();
    this.#blocker = undefined;
    if (name === undefined) return;
    const path = joinPath(this.#permits.waitQueue.directory, name);
    this.#blocker = { name, watch: new DeletionWatch(this.#session, path, () => this.#count()) };
  }

  #count(): void {
    this.#watch(undefined);
    // An error, such as a malformed limit, rejects each waiter in its turn.
    const reading = this.#permits.countWithWaiters(this.#session).catch(() => []);
    this.counting = reading.then(([count, listing]) => {
      this.counting = undefined;
      this.report(count, listing);
      return this.update();
    });
  }

  /**
   * The nearest waiter that has to leave the queue before this one can be admitted.
   *
   * @returns undefined if there is none; the waiter's own name if it is not listed, or too few permits are free for it alone
   */
  #blockerOf({ name, queue }: ContenderNode, permits: number): string | undefined {
    const index = this.#listing?.indexOf(name, queue);
    if (this.#listing === undefined || index === undefined) return name;
    const contenders = this.#listing.contendersOf(queue);
    for (let at = index, left = this.#free; at >= 0; at--) {
      const other = (contenders[at] as Contender).name;
      const wanted = (this.#wanted[at] ??= wantedBy(other, this.#permits.limitTag));
      left -= wanted;
      if (left < 0 || wanted > permits) return other;
    }
    return undefined;
  }
}
