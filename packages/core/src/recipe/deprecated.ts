/**
 * Names that earlier releases exported from `@quorate/core/recipe`.
 *
 * @module
 */

import { Notifier } from "../async/notifier.ts";
import { ConnectionLossError } from "../errors/client-errors.ts";
import { coreOf, type Session } from "../session/session.ts";
import { retryInSession } from "./retry.ts";
import {
  type ContenderNode,
  type EnqueueOptions,
  enqueue,
  type WaitResult,
  waitUntilFirst,
} from "./wait-queue/acquire.ts";
import type { Position, WaitQueue } from "./wait-queue/wait-queue.ts";

export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  bytesOf,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  callOptionNames as boundNames,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  checkOptions,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  defineCallOptions as callOptions,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  defineOptions as settings,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type OptionNames,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  signalOptionNames as followNames,
} from "../arguments/arguments.ts";
export {
  /** @deprecated Use `CallOptions`. */
  type CallOptions as Bounds,
  /** @deprecated Use `ErrorContext`. */
  type ErrorContext as Subject,
  /** @deprecated Use `withDeadline`. */
  withDeadline as within,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  withDeadlineSignal as bounded,
} from "../async/deadline.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  LatestValue as Latest,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  stoppable,
} from "../async/latest-value.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  isPromise,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type MaybePromise,
} from "../async/promises.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  unknownStat,
} from "../cache/cached-node.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  guarded,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  guardedRandom as unfailingRandom,
} from "../diagnostics/logger.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  hex,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type LeasedResource,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  traced,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type WaitTrace,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  waitChannel,
} from "../diagnostics/tracing.ts";
export {
  /** @deprecated Use `isPermanentError`. */
  isPermanentError as isFinalRefusal,
} from "../errors/classify.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  asNotApplied,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  isConnectionOrSessionLoss as isLoss,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  isServerUnavailable as isUnserved,
} from "../errors/outcome.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  catchNoAuth as unlessUnreadable,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  errorFromServer,
  /** @deprecated Use `ignoreNoNode`. */
  ignoreNoNode as unlessMissing,
} from "../errors/server-errors.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type ClockMemory,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  elapsedSince,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  resetClock as beginAnew,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  swapClockMemory as remember,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  wallClockMs,
} from "../time/clock.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  replaceDefaultTransport,
} from "../transport/default-transport.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type BuiltInCodecName,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type Codec,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type CodecValue,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type LoadedCodec,
} from "../value/codecs.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type DecodeResult as Reading,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type EncodedValue as Written,
} from "../value/format.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  decompress as unzipped,
} from "../value/gzip.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  formatIssue as issueInWords,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type Invalid,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type InvalidReason,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type ValueIssue,
} from "../value/issues.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  checkedSchema,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type Schema,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  validate,
} from "../value/schema.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  TextError,
} from "../value/text-error.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  utf8,
} from "../value/utf8.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type OneShot,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type OneShotKind,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type OneShotReplies,
} from "../watch/one-shots.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type Chroot,
} from "../znode/chroot.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  isWithin,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  joinPath,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  nodeName,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  parentPath,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  validatePath,
} from "../znode/path.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  requireCapability,
} from "./check-client.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  cleanupTimeoutMs as tidyTime,
  /** @deprecated Use `deleteOwnNode`. */
  deleteOwnNode as deleteOwn,
} from "./cleanup.ts";
export {
  /** @deprecated Use `CompareAndSetOptions`. */
  type CompareAndSetOptions as WriteOverOptions,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type CompareAndSetTransaction as OverTransaction,
  /** @deprecated Use `compareAndSet`. */
  compareAndSet as writeOver,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  conflictBackoffMs as backOffMs,
  /** @deprecated Use `isConflict`. */
  isConflict as isOvertaken,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  isStoredIn,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type WriteOutcome as Fate,
} from "./compare-and-set/compare-and-set.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type Present,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type Write,
} from "./compare-and-set/typed-value.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  DeletionWatch,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  pollWhileWaiting as lookAgain,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  waitForDeletion as deletionOf,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  watchOnce,
} from "./deletion-watch.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type HealthCheck,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type HealthCheckOptions,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type HealthCheckResult as HealthAnswer,
} from "./keep-alive/health-check.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type AbsenceReason,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type KeepMode,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  keepOptions,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type NodeState,
} from "./keep-alive/options.ts";
export {
  /** @deprecated Use `keepAlive`. */
  keepAlive as keep,
} from "./keep-alive.ts";
export {
  /** @deprecated Use `CompositeLease`. */
  CompositeLease as JointLease,
} from "./lease/composite-lease.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type SuspendedPolicy,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  suspendedPolicy,
} from "./lease/lease.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  LeaseLoss as Loss,
} from "./lease/lease-loss.ts";
export {
  /** @deprecated Use `retryAcrossSessions`. */
  retryAcrossSessions as throughSessions,
} from "./retry.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  confirmSession as untilCertain,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  seenZxid,
} from "./session-reads.ts";
export {
  /** @deprecated Use `AcquireLeaseOptions`. */
  type AcquireLeaseOptions as FirstInLineOptions,
  /** @deprecated Use `acquireLease`. */
  acquireLease as firstInLine,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type EnqueueOptions as LineUpOptions,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type WaitResult as Turn,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type WaitResult,
} from "./wait-queue/acquire.ts";
export {
  /** @deprecated Use `sortContenders`. */
  sortContenders as inOrder,
} from "./wait-queue/contender-names.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  type Position as Standing,
  /** @deprecated Use `WaitQueue`. */
  type WaitQueue as WaitingLine,
} from "./wait-queue/wait-queue.ts";

/** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
export class Bell extends Notifier {
  ring(): void {
    this.notify();
  }

  heard(): Promise<void> {
    return this.wait();
  }
}
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  describeValue as shown,
} from "../arguments/describe-value.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  onAbort,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  onceAborted,
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  pause,
} from "../async/abort.ts";
export {
  /** @deprecated Internal to Quorate, and not part of the recipe toolkit. */
  clampDelay,
} from "../time/timers.ts";

/* oxlint-disable typescript/no-deprecated -- the deprecated names refer to each other */

/** @deprecated Use `acquireLease`. */
export interface Place extends Omit<ContenderNode, "queue" | "position"> {
  readonly line: WaitQueue;
  readonly standing: Position;
}

/** @deprecated Use `acquireLease`. */
export interface ListedPlace extends Place {
  names: readonly string[];
}

/** @deprecated Use `acquireLease`. */
export async function lineUp(session: Session, line: WaitQueue, options?: EnqueueOptions): Promise<ListedPlace> {
  const { path, name, czxid, position, names } = await enqueue(session, line, options);
  return { session, line, path, name, czxid, standing: position, names };
}

/** @deprecated Use `acquireLease`. */
export function isFirst({ standing }: Place): boolean {
  return standing.kind === "first";
}

/** @deprecated Use `acquireLease`. */
export function untilFirst(place: Place, signal: AbortSignal | undefined): Promise<WaitResult> {
  const { session, line, path, name, czxid, standing } = place;
  return waitUntilFirst({ session, queue: line, path, name, czxid, position: standing }, signal);
}

/**
 * Retries an idempotent request of a `Session` on connection loss.
 *
 * @deprecated Use `retryInSession`, which also retries while the servers are overloaded.
 */
export async function retryOnConnectionLoss<T>(request: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof ConnectionLossError)) throw error;
    }
  }
}

/** @deprecated Use `retryInSession`. */
// oxlint-disable-next-line typescript/no-deprecated -- an older name of the same function
export const overLoss: typeof retryOnConnectionLoss = retryOnConnectionLoss;

/**
 * Runs related reads over a single connection. If the connection is lost in between, it runs all of them again.
 * Throttling can still reorder them.
 *
 * @throws ServerError; the error that ended the session
 * @deprecated Internal to Quorate, and not part of the recipe toolkit.
 */
export async function uninterrupted<T>(session: Session, read: () => Promise<T>): Promise<T> {
  for (;;) {
    await session.whenConnected();
    let isInterrupted = false;
    const off = coreOf(session).onSuspended(() => {
      isInterrupted = true;
    });
    try {
      const result = await retryInSession(session, read);
      if (!isInterrupted) return result;
    } finally {
      off();
    }
  }
}
