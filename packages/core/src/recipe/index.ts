/** Building blocks for recipe authors. Applications use `@quorate/core` and the recipe packages. */

export {
  boundNames,
  bytesOf,
  callOptions,
  checkOptions,
  followNames,
  type OptionNames,
  settings,
  shown,
  validatePath,
} from "../arguments.ts";
export { Bell } from "../bounds/bell.ts";
export {
  type Bounds,
  bounded,
  clampDelay,
  onAbort,
  onceAborted,
  pause,
  type Subject,
  withCallerSignal,
  within,
} from "../bounds/bounded.ts";
export { Latest, stoppable } from "../bounds/latest.ts";
export { unknownStat } from "../cache/cached-node.ts";
export { beginAnew, type ClockMemory, elapsedSince, remember, wallClockMs } from "../clock.ts";
export { errorFromServer, unlessMissing } from "../errors/server-errors.ts";
export { guarded, unfailingRandom } from "../guarded.ts";
export { hex } from "../hex.ts";
export { LinkedQueue } from "../linked-queue.ts";
export { isPromise, type MaybePromise } from "../maybe-promise.ts";
export type { Chroot } from "../operations/caller.ts";
export { isWithin, joinPath, nodeName, parentPath } from "../path.ts";
export { isError, isPlainObject, messageOf } from "../realm.ts";
export { isSimulated, isSimulationRunning, type SimulationScope, setSimulationScope } from "../simulation-scope.ts";
export { followFakeTimers, holdRealTime, realTimers, type Timers, timers } from "../timers.ts";
export { type LeasedResource, traced, type WaitTrace, waitChannel } from "../tracing.ts";
export { replaceDefaultTransport } from "../transport/default-transport.ts";
export type { OneShot, OneShotKind, OneShotReplies } from "../watch/one-shots.ts";
export { beforeClose } from "./before-close.ts";
export { checkClient, describeType } from "./check-client.ts";
export { assertDepth, DecodedSize, sizes, slotBytes, valueLimits } from "./decoded-size.ts";
export { DeletionWatch, deletionOf, lookAgain, watchOnce } from "./deletion-watch.ts";
export {
  assertContendersFit,
  type Contender,
  type FirstInLineOptions,
  firstInLine,
  inOrder,
  isFirst,
  type LineUpOptions,
  type ListedPlace,
  lineUp,
  type Place,
  type Standing,
  sharePlace,
  untilFirst,
  type WaitingLine,
  /** Its name in earlier releases. */
  type WaitResult as Turn,
  type WaitResult,
} from "./first-in-line.ts";
export type {
  BuiltInCodecName,
  Codec,
  CodecValue,
  Invalid,
  LoadedCodec,
  Reading,
  Written,
} from "./format.ts";
export {
  checkedSchema,
  codecOf,
  exceededLimit,
  Format,
  type InvalidReason,
  issueInWords,
  type Schema,
  TextError,
  unzipped,
  utf8,
  type ValueIssue,
  validate,
} from "./format.ts";
export type { HealthAnswer, HealthCheck, HealthCheckOptions } from "./health-check.ts";
export {
  isFinalRefusal,
  overLoss,
  requireCapability,
  seenZxid,
  throughSessions,
  tidyTime,
  uninterrupted,
  unlessUnreadable,
  untilCertain,
} from "./in-session.ts";
export { findJsonIssue } from "./json-issue.ts";
export { EphemeralNode, keep } from "./keep.ts";
export type { AbsenceReason, NodeState } from "./keep-options.ts";
export { type KeepMode, type KeepOptions, keepOptions } from "./keep-options.ts";
export {
  deleteOwn,
  JointLease,
  NodeLease,
  type NodeLeaseOptions,
  type SuspendedPolicy,
  suspendedPolicy,
} from "./lease.ts";
export { Loss } from "./loss.ts";
export { parseJson } from "./parse-json.ts";
export { checkSequence, nextSequence, sequenceLimits } from "./sequence-counter.ts";
export { ServerClock } from "./server-clock.ts";
export { LimitError } from "./text-error.ts";
export {
  type InvalidValueDetails,
  InvalidValueError,
  type Present,
  TypedValue,
  type TypedValueOptions,
  type Write,
} from "./typed-value.ts";
export { isFresh, isSameWrite, readBase } from "./write-base.ts";
export {
  asNotApplied,
  backOffMs,
  type Fate,
  isLoss,
  isOvertaken,
  isStoredIn,
  isUnserved,
  type OverTransaction,
  readNewest,
  type WriteOverOptions,
  type WriteResult,
  writeOver,
} from "./write-over.ts";
