/**
 * The `runTimeoutMs` of a lock. At the timeout the callback loses the use of its lease. The lock stays held for a grace
 * period, so that the next holder does not overlap a callback that is stopping.
 *
 * @module
 */

import { type Lease, LeaseLostError, type Logger, type Session } from "@quorate/core";
import {
  drainOf,
  LeaseView,
  leaseStatus,
  onceAborted,
  peekSignal,
  RunTimeout,
  runCallback,
  settledSignal,
  stateOf,
  waitForStop,
} from "@quorate/core/internal";

interface TimedRunOptions {
  readonly runTimeoutMs: number;
  readonly path: string;
  /** Undefined for a lock without a server. */
  readonly client: (Parameters<typeof drainOf>[0] & { readonly session: Session }) | undefined;
  readonly logger: Pick<Logger, "warn">;
  /** Called at the timeout with the reason of the lease's signal: a TimeoutError, or an earlier LeaseLostError. */
  readonly onTimeout: (error: unknown) => void;
}

/** The grace period of a lock without a server, in milliseconds. Other locks use the session timeout. */
const localGraceMs = 1_000;

/**
 * Calls `callback` with a view of `lease` that ends after `runTimeoutMs`. Settles as the callback does, if it ends in
 * time. Otherwise it releases `lease` after the grace period, and rejects with the error of `onTimeout`.
 */
export async function runWithTimeout<Held extends Lease, T>(
  lease: Held,
  callback: (lease: Held) => Promise<T> | T,
  { runTimeoutMs, path, client, logger, onTimeout }: TimedRunOptions,
): Promise<T> {
  const session = client?.session;
  const run = new TimedRun(runTimeoutMs, path);
  const timed = new TimedLease(lease, run, "own");
  // A hung callback must not keep the process alive after the client has closed.
  const unsubscribe = onceAborted(session?.signal, run.timeout.unref);
  const running = (async () => callback(timed as Lease as Held))();
  const ended = settledSignal(running);
  await Promise.race([running.catch(() => {}), run.timeout.expired]);
  unsubscribe();
  if (!run.stop()) {
    // The lock would abort only its own lease, which the view no longer follows by then.
    const isDiscarded = (): boolean => peekSignal(timed).aborted || leaseStatus(timed) !== "held";
    const end = await runCallback(timed, () => running, { subject: `lock ${path}`, path, isDiscarded });
    timed.detach();
    if (end.kind === "returned") return end.result;
    throw end.error;
  }

  const error: unknown = timed.signal.reason;
  const untrack = client && drainOf(client).track(`lock ${path}`);
  onTimeout(error);
  onceAborted(ended, () => timed.detach());
  const limitMs = session?.negotiatedTimeoutMs ?? localGraceMs;
  const warning = `the callback of lock ${path} did not stop within ${limitMs} ms after runTimeoutMs; releasing the lock`;
  // A nested lease can still be in use after the callback has ended.
  const onOverdue = (): void => {
    if (!ended.aborted) logger.warn(warning);
  };
  await waitForStop({ ended: run.idle.signal, limitMs, signal: session?.signal, onOverdue });
  timed.detach();
  run.abandoned.abort(error);
  await lease[Symbol.asyncDispose]();
  untrack?.();
  throw error;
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

/** The state that the leases of one run share. */
class TimedRun {
  readonly #path: string;
  readonly timeout: RunTimeout;
  /** Aborts when no lease is in use after the timeout. */
  readonly idle: AbortController = new AbortController();
  /** Aborts when the grace period ends. */
  readonly abandoned: AbortController = new AbortController();
  readonly #leases = new Set<Lease>();
  /** Whether the callback ended in time. Nested leases that outlive it then have no timeout. */
  #isInTime = false;

  constructor(timeoutMs: number, path: string) {
    this.#path = path;
    this.timeout = new RunTimeout(timeoutMs, undefined, path);
  }

  get deadline(): number {
    return this.#isInTime ? Number.POSITIVE_INFINITY : this.timeout.deadline;
  }

  hasExpired(): boolean {
    return !this.#isInTime && this.timeout.hasExpired();
  }

  /** @returns whether the timeout has expired */
  stop(): boolean {
    this.#isInTime = !this.hasExpired();
    this.timeout.stop();
    this.#checkIdle();
    return !this.#isInTime;
  }

  addLease(lease: Lease): void {
    this.#leases.add(lease);
  }

  removeLease(lease: Lease): void {
    this.#leases.delete(lease);
    this.#checkIdle();
  }

  lostError(): LeaseLostError {
    const details = { reason: "deadline-passed", path: this.#path, cause: this.timeout.error } as const;
    return new LeaseLostError(`lock ${this.#path} is no longer held: runTimeoutMs has passed`, details);
  }

  unlessAbandoned<T>(running: Promise<T> | T): Promise<T> {
    const { signal } = this.abandoned;
    return new Promise((resolve, reject) => {
      const unsubscribe = onceAborted(signal, () => reject(signal.reason));
      Promise.resolve(running).finally(unsubscribe).then(resolve, reject);
    });
  }

  #checkIdle(): void {
    if (this.#leases.size === 0 && this.timeout.error !== undefined) this.idle.abort();
  }
}

/** A view of a lease that counts as lost after the run's timeout, while the lock is still held. */
class TimedLease extends LeaseView {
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
