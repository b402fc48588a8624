/**
 * The views of a lease that end with a `runTimeoutMs`: that of the callback, and those of its nested holds.
 *
 * @module
 */

import type { Lease } from "@quorate/core";
import { LeaseView, onceAborted, peekSignal, stateOf } from "@quorate/core/internal";
import type { TimedRun } from "./timed-run.ts";

type Timeouts = readonly { readonly run: TimedRun; readonly view: TimedLease }[];

/** From a lease to the view that wraps it. A lock knows only the lease that it granted, and asks `hasTimedOut()`. */
const viewOfLease = new WeakMap<Lease, TimedLease>();
/** The other direction: from a view to its own timeout and those of the views that it wraps. Nested calls inherit them. */
const timeoutsOfView = new WeakMap<Lease, Timeouts>();
const none: Timeouts = [];

/** A lease has one view for each timeout that applies to it. Returns them, starting with the innermost `run()`. */
function timeoutsOf(lease: Lease | undefined): Timeouts {
  return (lease && timeoutsOfView.get(lease)) ?? none;
}

/** A view of a lease that counts as lost after the run's timeout, while the lock is still held. */
export class TimedLease extends LeaseView {
  readonly #run: TimedRun;
  readonly #cleanups: (() => void)[];

  /**
   * @param role what the view is for:
   *   - `own`: the lease that the callback of `run()` receives.
   *   - `nested`: a further hold from a nested call or a downgrade. The grace period waits for its release too.
   *   - `aliasOf`: a second view of an existing hold, for `onRevoke`. Releasing either view ends that hold.
   */
  constructor(lease: Lease, run: TimedRun, role: "own" | "nested" | { readonly aliasOf: TimedLease }) {
    super(lease);
    this.#run = run;
    stateOf(this).deadline = () => run.deadline;
    timeoutsOfView.set(this, [{ run, view: this }, ...timeoutsOf(lease)]);
    const hold = typeof role === "string" ? this : role.aliasOf;
    this.#cleanups = [stateOf(this).follow(peekSignal(lease)), () => run.removeLease(hold)];
    const unfollow = stateOf(this).follow(run.timeout.signal);
    // The callback's own signal reports the timeout even after an early release.
    if (role === "nested") this.#cleanups.push(unfollow);
    if (hold === this) {
      viewOfLease.set(lease, this);
      run.addLease(this);
      this.#cleanups.push(onceAborted(run.abandoned.signal, () => void this[Symbol.asyncDispose]()));
    }
    // A lock can add members to its leases, such as `fencingTokens`, and so can an application's subclass.
    for (const key of Object.keys(lease)) if (!(key in this)) Reflect.set(this, key, Reflect.get(lease, key));
    const { downgrade } = lease as { readonly downgrade?: () => Promise<Lease> };
    if (downgrade === undefined) return;
    Object.assign(this, { downgrade: async () => new TimedLease(await this.#unlessExpired(downgrade), run, "nested") });
  }

  override assertHeld(): void {
    if (this.#run.hasExpired()) throw this.#run.lostError();
    super.assertHeld();
  }

  /** Removes the listeners, and stops counting as in use. */
  detach(): void {
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
  }

  protected override guardCommit<T>(commit: () => Promise<T>): Promise<T> {
    return this.#unlessExpired(commit);
  }

  /** The znode still exists during the grace period, so the servers would accept a commit or a downgrade. */
  #unlessExpired<T>(write: () => Promise<T>): Promise<T> {
    return this.#run.hasExpired() ? Promise.reject(this.#run.lostError()) : write();
  }

  protected override beforeRelease(): void {
    this.detach();
  }
}

/**
 * Subjects a lease that shares the lock of `outer` to the same timeouts. It could otherwise keep the lock forever.
 *
 * @returns `nested` itself if `outer` has no timeout
 */
export function inheritRunTimeout<Held extends Lease>(outer: Lease | undefined, nested: Held): Held {
  // Without the filter, a callback that starts its own next run would pass on the timeouts of all former runs.
  const timeouts = timeoutsOf(outer).filter(({ run }) => Number.isFinite(run.deadline));
  return timeouts.reduceRight<Lease>((lease, { run }) => new TimedLease(lease, run, "nested"), nested) as Held;
}

/**
 * Returns a view of `lease` that ends with the timeout of `outer`. A mutex passes it to `onRevoke`, which could otherwise
 * write after the callback's timeout. Both use the same hold, so this view needs no release of its own.
 */
export function viewWithin(outer: Lease, lease: Lease): Lease {
  const [timed] = timeoutsOf(outer);
  return timed === undefined ? lease : new TimedLease(lease, timed.run, { aliasOf: timed.view });
}

/**
 * Undoes `inheritRunTimeout()`. A nested `@WithLock()` call releases the underlying lease and not the view, which would
 * otherwise count as in use, and keep the lock for the whole grace period.
 */
export function detachRunTimeout(lease: Lease): void {
  for (const { view } of timeoutsOf(lease)) view.detach();
}

/** Settles as the callback does, or rejects when the grace period of a timeout that `lease` has inherited ends. */
export function untilGraceEnds<T>(lease: Lease, running: Promise<T> | T): Promise<T> | T {
  for (const { run } of timeoutsOf(lease)) running = run.unlessAbandoned(running);
  return running;
}

/** Whether a `runTimeoutMs` under which a granted lease is used has passed. Its owner must not enter it again. */
export function hasTimedOut(lease: Lease): boolean {
  const view = viewOfLease.get(lease);
  return view === undefined ? timeoutsOf(lease).some(({ run }) => run.hasExpired()) : hasTimedOut(view);
}
