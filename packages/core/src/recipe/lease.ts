import { ErrorCode } from "@quorate/protocol";
import { type Data } from "../arguments/arguments.ts";
import { describeValue } from "../arguments/describe-value.ts";
import { onAbort } from "../async/abort.ts";
import { type CallOptions } from "../async/deadline.ts";
import type { Logger } from "../diagnostics/logger.ts";
import { type LeasedResource, type LeaseTrace, leaseChannel } from "../diagnostics/tracing.ts";
import {
  ClosedError,
  InvalidArgumentError,
  LeaseLostError,
  type LeaseLostReason,
  SessionExpiredError,
} from "../errors/client-errors.ts";
import { errorFromServer, NoNodeError, ServerError } from "../errors/server-errors.ts";
import type { CreateNodeOptions } from "../operations/creation.ts";
import type { Transaction, TransactionResult } from "../operations/transaction.ts";
import { batched, coreOf, type Session } from "../session/session.ts";
import { timers } from "../time/timers.ts";
import { DeletionWatch } from "./deletion-watch.ts";
import { retryOnConnectionLoss } from "./in-session.ts";
import { LeaseLoss } from "./lease-loss.ts";

/** Every exclusive recipe gives a lease to its holder. The lease proves the hold, and tells the truth about how long it lasts. */
export interface Lease extends AsyncDisposable {
  /** Grows strictly from holder to holder. The czxid of the holder's znode, unless a recipe says otherwise. */
  readonly fencingToken: bigint;
  /**
   * Aborts with a LeaseLostError when someone else may be the holder: the session ended, the local deadline passed, someone else deleted the holder's
   * znode, or the connection is suspended and the policy says so. `release()` does not abort it.
   */
  readonly signal: AbortSignal;
  /** The moment, by `performance.now()` in milliseconds, up to which the lease is certain. It moves on while the servers answer. */
  readonly validUntil: number;
  /**
   * Looks at the clock itself: after a blocked event loop or a sleep of the process, the signal had no chance to abort yet.
   *
   * @throws LeaseLostError
   */
  assertHeld(): void;
  /**
   * Starts a fenced write: the transaction first checks that the holder's znode exists. So it applies nothing once the lease is gone, even if this
   * process believes that it holds the lease.
   */
  transaction(): LeaseTransaction;
  /**
   * Gives the lease back. Idempotent. Retries over connection loss until the holder's znode is gone or the session has ended, which removes it too;
   * so it never takes longer than the session's deadline.
   */
  release(): Promise<void>;
}

/** A transaction guarded by a lease. Indexes of errors and results count the caller's operations from 0, without the guard. */
export interface LeaseTransaction extends Transaction {
  /** @throws LeaseLostError when the lease is gone: nothing was applied then; the errors of any other transaction */
  commit(callOptions?: CallOptions): Promise<TransactionResult[]>;
}

/**
 * The policy for a lost connection while the session may live. `hold-until-deadline`: the lease is still held, up to `validUntil`. `abort`: the lease
 * is lost at once, for work that must not go on unseen; nobody else gets it before `release()` or the end of the session.
 */
export type SuspendedPolicy = "hold-until-deadline" | "abort";

/**
 * The policy for an option's value.
 *
 * @throws InvalidArgumentError
 */
export function suspendedPolicy(
  policy: SuspendedPolicy = "hold-until-deadline",
  context: { readonly op: string; readonly path: string },
): SuspendedPolicy {
  if (policy === "hold-until-deadline" || policy === "abort") return policy;
  const message = `onSuspended ${describeValue(policy)} is neither "hold-until-deadline" nor "abort"`;
  throw new InvalidArgumentError(message, context);
}

export interface NodeLeaseOptions {
  /** The session that owns the znode. */
  readonly session: Session;
  /** The holder's ephemeral znode. Fenced transactions and the default release go by this path: use a name that never repeats. */
  readonly path: string;
  /** The czxid of that znode. The lease is lost if the path has another czxid. Default: the czxid that the watch reads first. */
  readonly czxid?: bigint | undefined;
  /** Usually that czxid. */
  readonly fencingToken: bigint;
  /** The held resource, for messages: such as `lock /locks/orders`. */
  readonly subject: string;
  /** The held resource, for diagnostics. Default none: subscribers do not hear of leases that a recipe needs for itself. */
  readonly resource?: LeasedResource | undefined;
  readonly onSuspended: SuspendedPolicy;
  readonly logger: Logger;
  /** A watch on the holder's znode that is armed already; the lease takes it over. */
  readonly watch?: DeletionWatch | undefined;
  /**
   * Another znode that must have this version as long as the lease is held. Fenced transactions check it if the next holder's znode will have the
   * same name.
   */
  readonly versioned?: { readonly path: string; readonly version: number } | undefined;
  /** Further znodes that every fenced transaction checks. The lease is lost if one is missing or has another version. Default none. */
  readonly checks?: readonly { readonly path: string; readonly version?: number | undefined }[] | undefined;
  /**
   * A deadline of the recipe's own, by `performance.now()` in milliseconds, which limits `validUntil` and `assertHeld()`. Call `expire()` when it
   * passes, so that the signal aborts. Default: only the session's deadline applies.
   */
  readonly deadline?: (() => number) | undefined;
  /** Gives the lease back. Default: deletes the znode, over connection loss. */
  readonly giveBack?: (() => Promise<void>) | undefined;
}

/**
 * How long a lease lasts before it watches its znode, milliseconds. Most leases are shorter and save that request: a fenced transaction finds a
 * missing znode in any case.
 */
const watchAfterMs = 100;

/** Leases of one session without a watch yet, the oldest first. One timer serves them all: when it is due, it looks at the leases that are left. */
class Unwatched {
  readonly #dueAt = new Map<() => void, number>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(session: Session) {
    onAbort(session.signal, () => timers.clearTimeout(this.#timer));
  }

  /** @returns a function that calls it off */
  add(watch: () => void): () => void {
    this.#dueAt.set(watch, timers.performance.now() + watchAfterMs);
    if (this.#timer === undefined) this.#lookIn(watchAfterMs);
    return () => this.#dueAt.delete(watch);
  }

  #lookIn(delayMs: number): void {
    this.#timer = timers.setTimeout(() => this.#look(), delayMs);
    this.#timer.unref();
  }

  #look(): void {
    this.#timer = undefined;
    const now = timers.performance.now();
    for (const [watch, dueAt] of this.#dueAt) {
      if (dueAt > now) return this.#lookIn(Math.ceil(dueAt - now));
      this.#dueAt.delete(watch);
      watch();
    }
  }
}

const unwatched = new WeakMap<Session, Unwatched>();

function unwatchedIn(session: Session): Unwatched {
  const known = unwatched.get(session) ?? new Unwatched(session);
  unwatched.set(session, known);
  return known;
}

/** A lease that one ephemeral znode stands for. */
export class NodeLease implements Lease {
  readonly fencingToken: bigint;
  /** The holder's znode. */
  readonly path: string;
  /** For the recipe that wraps this lease, set by `onceLost()`. */
  #onLost: ((error: LeaseLostError) => void) | undefined;
  readonly #session: Session;
  readonly #subject: string;
  readonly #resource: LeasedResource | undefined;
  readonly #logger: Logger;
  readonly #loss = new LeaseLoss();
  readonly #stopListening: () => void;
  readonly #takeBack: () => Promise<void>;
  #stopWaiting: (() => void) | undefined;
  readonly #checks: NonNullable<NodeLeaseOptions["checks"]>;
  readonly #deadline: NodeLeaseOptions["deadline"];
  #watch: DeletionWatch | undefined;
  #isEnding = false;
  #ending: Promise<void> | undefined;
  #released: Promise<void> | undefined;
  /** `performance.now()` of the loss or the release, whichever came first. */
  #endedAt = Number.POSITIVE_INFINITY;

  constructor(options: NodeLeaseOptions) {
    const { session, path, czxid, fencingToken, subject, onSuspended, logger, watch } = options;
    this.fencingToken = fencingToken;
    this.path = path;
    this.#session = session;
    this.#subject = subject;
    this.#resource = options.resource;
    this.#logger = logger;
    const { versioned, checks = [] } = options;
    this.#checks = versioned === undefined ? checks : [versioned, ...checks];
    this.#deadline = options.deadline;
    this.#takeBack = options.giveBack ?? (() => this.#deleteZnode());
    if (leaseChannel.hasSubscribers) this.#tell("acquired");

    const offSuspended =
      onSuspended === "abort"
        ? coreOf(session).onSuspended((cause) => this.#lose("suspended", "the connection is suspended", cause))
        : undefined;
    const offEnd = onAbort(session.signal, () => this.#loseSession());
    this.#stopListening = () => {
      offEnd();
      offSuspended?.();
    };
    const onDeleted = (): void => {
      if (!this.#isEnding) this.#lose("node-deleted", "its znode was deleted");
    };
    this.#watch = watch;
    if (watch !== undefined) {
      watch.onDeleted = onDeleted;
    } else if (!session.signal.aborted) {
      this.#stopWaiting = unwatchedIn(session).add(() => {
        this.#watch = new DeletionWatch(session, { path, czxid }, onDeleted);
      });
    }
    if (session.signal.aborted) this.#loseSession();
    else if (watch?.isGone) onDeleted();
    else if (onSuspended === "abort" && !session.connected) this.#lose("suspended", "the connection is suspended");
  }

  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** Tells one listener of the loss, at once if the lease is lost already. For recipes that wrap the lease: a signal costs far more. */
  onceLost(listener: (error: LeaseLostError) => void): void {
    if (this.#loss.error === undefined) this.#onLost = listener;
    else listener(this.#loss.error);
  }

  get validUntil(): number {
    return Math.min(this.#session.validUntil, this.#endedAt, this.#deadline?.() ?? Number.POSITIVE_INFINITY);
  }

  assertHeld(): void {
    if (this.#loss.error !== undefined) throw this.#loss.error;
    if (this.#released !== undefined) throw this.#givenBack();
    const { nowMs } = coreOf(this.#session);
    if (nowMs >= this.#session.validUntil) {
      throw this.#error("deadline-passed", "no server confirmed the session in time");
    }
    if (this.#deadline !== undefined && nowMs >= this.#deadline()) {
      throw this.#error("deadline-passed", "it was not renewed in time");
    }
  }

  /** Loses the lease because the `deadline` option has passed. Does nothing after a release or another loss. */
  expire(cause?: unknown): void {
    if (this.#released === undefined) this.#lose("deadline-passed", "it was not renewed in time", cause);
  }

  transaction(): LeaseTransaction {
    const { fence } = this;
    const fences = [fence, ...this.#checks.map(({ path, version }) => ({ ...fence, path, version }))];
    return new FencedTransaction(this.#session.transaction(), fences);
  }

  /** For transactions that several leases guard together. */
  get fence(): Fence {
    return {
      path: this.path,
      assertHeld: () => this.assertHeld(),
      gone: (cause) =>
        this.#released === undefined
          ? this.#lose("node-deleted", "its znode was deleted", cause)
          : this.#givenBack(cause),
    };
  }

  release(): Promise<void> {
    this.#released ??= this.#giveBack();
    return this.#released;
  }

  /**
   * Ends the lease by a write of the recipe's own that removes the znode. The lease is held until the write is done. If the write fails, the lease
   * stays held, unless the znode turns out to be gone. Calls run one after the other: if the first of several ends the lease, the others find it
   * released.
   *
   * @throws LeaseLostError if the lease is not held, before anything is written; the write's error
   */
  endBy(write: () => Promise<void>): Promise<void> {
    const ending = Promise.resolve(this.#ending).then(() => this.#endBy(write));
    this.#ending = ending.catch(() => {});
    return ending;
  }

  /** Like `release()`, but logs a failure instead of throwing it: it must not hide an error of the body. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.release();
    } catch (error) {
      this.#logger.error(`could not release the ${this.#subject}`, { error });
    }
  }

  async #giveBack(): Promise<void> {
    this.#end();
    this.#watch?.abandon();
    await this.#takeBack();
  }

  /** A znode that is known to be gone is not deleted: its path may belong to another holder by now. */
  #deleteZnode(): Promise<void> {
    return this.#watch?.isGone === true ? Promise.resolve() : deleteOwnNode(this.#session, this.path);
  }

  async #endBy(write: () => Promise<void>): Promise<void> {
    this.assertHeld();
    this.#isEnding = true;
    try {
      await write();
    } catch (error) {
      this.#isEnding = false;
      // The session ended before anything was applied: the lost lease is all there is to report.
      const isEnded = error instanceof SessionExpiredError || error instanceof ClosedError;
      if (isEnded && error.outcome === "not-applied") this.assertHeld();
      if (this.#watch?.isGone === true) this.#lose("node-deleted", "its znode was deleted", error);
      throw error;
    }
    this.#released ??= Promise.resolve();
    this.#end();
    this.#watch?.abandon();
  }

  #loseSession(): void {
    const cause: unknown = this.#session.signal.reason;
    const byDeadline = cause instanceof SessionExpiredError && cause.endedBy === "deadline";
    if (byDeadline) this.#lose("deadline-passed", "no server confirmed the session in time", cause);
    else this.#lose("session-ended", "the session ended", cause);
  }

  #lose(reason: LeaseLostReason, why: string, cause?: unknown): LeaseLostError {
    if (this.#loss.error !== undefined) return this.#loss.error;
    const error = this.#error(reason, why, cause);
    this.#loss.record(error, () => {
      this.#end();
      this.#watch?.stop();
    });
    this.#onLost?.(error);
    return error;
  }

  #end(): void {
    const isFirstEnd = this.#endedAt === Number.POSITIVE_INFINITY;
    if (isFirstEnd && leaseChannel.hasSubscribers) this.#tell(this.#loss.error === undefined ? "released" : "lost");
    this.#endedAt = Math.min(this.#endedAt, timers.performance.now());
    this.#stopListening();
    this.#stopWaiting?.();
  }

  #tell(state: LeaseTrace["state"]): void {
    if (this.#resource === undefined) return;
    const { kind, path } = this.#resource;
    const message: LeaseTrace = {
      state,
      reason: this.#loss.error?.reason,
      kind,
      path,
      fencingToken: this.fencingToken,
      lease: this,
    };
    leaseChannel.publish(message);
  }

  #givenBack(cause?: unknown): LeaseLostError {
    return this.#error("released", "it was released", cause);
  }

  #error(reason: LeaseLostReason, why: string, cause?: unknown): LeaseLostError {
    return new LeaseLostError(`${this.#subject} is no longer held: ${why}`, { reason, path: this.path, cause });
  }
}

/** Several leases of one session as one: it is lost as soon as one of them is. */
export class CompositeLease implements Lease {
  /** The greatest token of all parts, which is that of the part taken last. */
  readonly fencingToken: bigint;
  readonly #session: Session;
  readonly #parts: readonly NodeLease[];
  readonly #controller = new AbortController();
  #released: Promise<void> | undefined;

  /** @param parts at least one */
  constructor(session: Session, parts: readonly NodeLease[]) {
    this.#session = session;
    this.#parts = parts;
    this.fencingToken = parts.reduce((most, { fencingToken }) => (fencingToken > most ? fencingToken : most), 0n);
    for (const { signal } of parts) {
      if (signal.aborted) this.#controller.abort(signal.reason);
      else signal.addEventListener("abort", this.#lose, { once: true });
    }
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  get validUntil(): number {
    return Math.min(...this.#parts.map(({ validUntil }) => validUntil));
  }

  assertHeld(): void {
    if (this.#controller.signal.aborted) throw this.#controller.signal.reason;
    for (const part of this.#parts) part.assertHeld();
  }

  transaction(): LeaseTransaction {
    const fences = this.#parts.map(({ fence }) => fence);
    return new FencedTransaction(this.#session.transaction(), fences);
  }

  release(): Promise<void> {
    this.#released ??= this.#giveBack();
    return this.#released;
  }

  /** Like `release()`, but logs failures instead of throwing them. */
  async [Symbol.asyncDispose](): Promise<void> {
    const releasing = this.release().catch(() => {});
    await Promise.all(this.#parts.map((part) => part[Symbol.asyncDispose]()));
    await releasing;
  }

  /** Releases all parts, even if one fails; throws the first failure. */
  async #giveBack(): Promise<void> {
    for (const { signal } of this.#parts) signal.removeEventListener("abort", this.#lose);
    const endings = await Promise.allSettled(this.#parts.toReversed().map((part) => part.release()));
    const failed = endings.find(({ status }) => status === "rejected");
    if (failed?.status === "rejected") throw failed.reason;
  }

  readonly #lose = (event: Event): void => {
    this.#controller.abort((event.target as AbortSignal).reason);
  };
}

/** A holder's znode that guards a transaction. */
export interface Fence {
  /** The transaction checks this path before anything else. */
  readonly path: string;
  /** The version that the znode must have. Default any. */
  readonly version?: number | undefined;
  /** @throws LeaseLostError */
  assertHeld(): void;
  /** Called when the server found the znode gone, or with another version; returns the error to throw. */
  gone(cause?: ServerError): Error;
}

class FencedTransaction implements LeaseTransaction {
  readonly #inner: Transaction;
  readonly #fences: readonly Fence[];

  constructor(inner: Transaction, fences: readonly Fence[]) {
    for (const { path, version } of fences) inner.check(path, version);
    this.#inner = inner;
    this.#fences = fences;
  }

  check(path: string, version?: number): this {
    this.#inner.check(path, version);
    return this;
  }

  create(path: string, data?: Data, options?: CreateNodeOptions): this {
    this.#inner.create(path, data, options);
    return this;
  }

  set(path: string, data: Data, options?: { readonly version?: number | undefined }): this {
    this.#inner.set(path, data, options);
    return this;
  }

  delete(path: string, options?: { readonly version?: number | undefined }): this {
    this.#inner.delete(path, options);
    return this;
  }

  async commit(callOptions?: CallOptions): Promise<TransactionResult[]> {
    for (const fence of this.#fences) fence.assertHeld();
    try {
      return (await this.#inner.commit(callOptions)).slice(this.#fences.length);
    } catch (error) {
      if (!(error instanceof ServerError) || error.index === undefined) throw error;
      const { serverCode, op, path, cause, index } = error;
      const fence = this.#fences[index];
      if (fence === undefined) {
        throw errorFromServer(serverCode, { op, path, cause, index: index - this.#fences.length });
      }
      const isGone = serverCode === ErrorCode.NO_NODE || serverCode === ErrorCode.BAD_VERSION;
      throw isGone ? fence.gone(error) : errorFromServer(serverCode, { op, path, cause });
    }
  }
}

/**
 * Deletes an ephemeral znode of this session under a name that nobody else uses. Repeats over connection loss until the znode is gone or the session
 * has ended, which removes it as well. Repeating is safe because the znode is known to be ours.
 *
 * @throws the server's refusal, such as NoAuthError
 */
export async function deleteOwnNode(session: Session, path: string): Promise<void> {
  try {
    await retryOnConnectionLoss(() => batched(session).delete(path));
  } catch (error) {
    const isGone = error instanceof NoNodeError || error instanceof SessionExpiredError || session.signal.aborted;
    if (!isGone) throw error;
  }
}
