/**
 * The `runTimeoutMs` of a lock. At the timeout the callback loses the use of its lease. The lock stays held for a grace
 * period, so that the next holder does not overlap a callback that is stopping.
 *
 * @module
 */

import { onceAborted, pause } from "../../async/abort.ts";
import { drainOf } from "../../client/drain.ts";
import type { Logger } from "../../diagnostics/logger.ts";
import { LeaseLostError } from "../../errors/client-errors.ts";
import type { Session } from "../../session/session.ts";
import { RunTimeout, settledSignal } from "../run-timeout.ts";
import type { Lease, LeaseTransaction } from "./lease.ts";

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
    timed.detach();
    return running;
  }

  const error: unknown = timed.signal.reason;
  const untrack = client && drainOf(client).track(`lock ${path}`);
  onTimeout(error);
  onceAborted(ended, () => timed.detach());
  const graceMs = session?.negotiatedTimeoutMs ?? localGraceMs;
  await pause(graceMs, run.idle.signal, session?.signal);
  if (!ended.aborted && !run.idle.signal.aborted && session?.signal.aborted !== true) {
    logger.warn(
      `the callback of lock ${path} did not stop within ${graceMs} ms after runTimeoutMs; releasing the lock`,
    );
  }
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
  return outer instanceof TimedLease ? (outer.adopt(nested) as Held) : nested;
}

/** Returns a view of `lease` that ends with the timeout of `outer`. Unlike a nested lease, it needs no release. */
export function viewWithin(outer: Lease, lease: Lease): Lease {
  return outer instanceof TimedLease ? outer.view(lease) : lease;
}

/** Undoes `inheritRunTimeout()` for a lease that its holder releases directly. */
export function detachRunTimeout(lease: Lease): void {
  if (lease instanceof TimedLease) lease.detach(true);
}

/**
 * Calls `acquire`, whose lease inherits the timeouts of `outer`.
 *
 * @throws LeaseLostError if one of them has passed
 */
export function acquireWithin<Held extends Lease | undefined>(
  outer: Lease | undefined,
  acquire: () => Promise<Held>,
): Promise<Held> {
  return outer instanceof TimedLease ? outer.acquireNested(acquire) : acquire();
}

/** Settles as the callback does, or rejects when the grace period of a timeout that `lease` has inherited ends. */
export function untilGraceEnds<T>(lease: Lease, running: Promise<T> | T): Promise<T> | T {
  return lease instanceof TimedLease ? lease.untilGraceEnds(running) : running;
}

/** Whether the `runTimeoutMs` under which a granted lease is used has passed. Its owner must not enter it again. */
export function hasTimedOut(lease: Lease): boolean {
  return timedViews.get(lease)?.hasTimedOut ?? false;
}

const timedViews = new WeakMap<Lease, TimedLease>();

/** The state that the leases of one run share. */
class TimedRun {
  readonly path: string;
  readonly timeout: RunTimeout;
  /** Aborts when no lease is in use after the timeout. */
  readonly idle: AbortController = new AbortController();
  /** Aborts when the grace period ends. */
  readonly abandoned: AbortController = new AbortController();
  readonly #leases = new Set<Lease>();
  /** Whether the callback ended in time. Nested leases that outlive it then have no timeout. */
  #isInTime = false;

  constructor(timeoutMs: number, path: string) {
    this.path = path;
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

  /** @returns a function to call when the lease is no longer in use */
  addLease(lease: Lease): () => void {
    this.#leases.add(lease);
    return () => {
      this.#leases.delete(lease);
      this.#checkIdle();
    };
  }

  #checkIdle(): void {
    if (this.#leases.size === 0 && this.timeout.error !== undefined) this.idle.abort();
  }
}

/** A view of a lease that counts as lost after the run's timeout, while the lock is still held. */
class TimedLease implements Lease {
  readonly #lease: Lease;
  readonly #run: TimedRun;
  readonly #controller = new AbortController();
  readonly #cleanups: (() => void)[] = [];
  /** Stops counting as in use. Idempotent. */
  readonly #endUse: () => void = () => {};

  /** @param role `own` for the callback's lease, `nested` for a further hold, `view` for one that holds nothing */
  constructor(lease: Lease, run: TimedRun, role: "own" | "nested" | "view" = "nested") {
    this.#lease = lease;
    this.#run = run;
    const follow = (signal: AbortSignal) => onceAborted(signal, () => this.#controller.abort(signal.reason));
    this.#cleanups.push(follow(lease.signal));
    const unfollow = follow(run.timeout.signal);
    // The callback's own signal reports the timeout even after an early release.
    if (role === "nested") this.#cleanups.push(unfollow);
    if (role !== "view") {
      timedViews.set(lease, this);
      this.#endUse = run.addLease(this);
      this.#cleanups.push(this.#endUse);
      this.#cleanups.push(onceAborted(run.abandoned.signal, () => void this[Symbol.asyncDispose]()));
    }
    // The members that a kind of lock adds, such as `fencingTokens`.
    for (const key of Object.keys(lease)) if (!(key in this)) Reflect.set(this, key, Reflect.get(lease, key));
    const { downgrade } = lease as { readonly downgrade?: () => Promise<Lease> };
    if (downgrade !== undefined) Object.assign(this, { downgrade: () => this.#downgrade(downgrade) });
  }

  get fencingToken(): bigint {
    return this.#lease.fencingToken;
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get validUntil(): number {
    return Math.min(this.#lease.validUntil, this.#run.deadline);
  }

  get hasTimedOut(): boolean {
    return this.#run.hasExpired() || hasTimedOut(this);
  }

  assertHeld(): void {
    this.#assertInTime();
    this.#lease.assertHeld();
  }

  transaction(): LeaseTransaction {
    const transaction = this.#lease.transaction();
    const commit = transaction.commit.bind(transaction);
    const commitInTime: LeaseTransaction["commit"] = async (options) => {
      this.#assertInTime();
      return commit(options);
    };
    return Object.assign(transaction, { commit: commitInTime });
  }

  release(): Promise<void> {
    this.detach();
    return this.#lease.release();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.detach();
    await this.#lease[Symbol.asyncDispose]();
  }

  /** Removes the listeners, and stops counting as in use. */
  detach(alsoInherited = false): void {
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
    if (alsoInherited) detachRunTimeout(this.#lease);
  }

  view(lease: Lease): Lease {
    const view = new TimedLease(lease, this.#run, "view");
    // Releasing the view releases the lock, so this lease needs no grace period either.
    view.#cleanups.push(this.#endUse);
    return view;
  }

  adopt(nested: Lease): Lease {
    return new TimedLease(inheritRunTimeout(this.#lease, nested), this.#run);
  }

  async acquireNested<Held extends Lease | undefined>(acquire: () => Promise<Held>): Promise<Held> {
    this.#assertInTime();
    const nested = await acquireWithin(this.#lease, acquire);
    return nested && (new TimedLease(nested, this.#run) as Lease as Held);
  }

  untilGraceEnds<T>(running: Promise<T> | T): Promise<T> {
    const { signal } = this.#run.abandoned;
    return new Promise((resolve, reject) => {
      const unsubscribe = onceAborted(signal, () => reject(signal.reason));
      Promise.resolve(untilGraceEnds(this.#lease, running)).finally(unsubscribe).then(resolve, reject);
    });
  }

  async #downgrade(downgrade: () => Promise<Lease>): Promise<Lease> {
    this.#assertInTime();
    return new TimedLease(await downgrade(), this.#run);
  }

  #assertInTime(): void {
    if (!this.#run.hasExpired()) return;
    const { path, timeout } = this.#run;
    const details = { reason: "deadline-passed", path, cause: timeout.error } as const;
    throw new LeaseLostError(`lock ${path} is no longer held: runTimeoutMs has passed`, details);
  }
}
