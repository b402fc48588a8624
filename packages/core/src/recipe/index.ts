/**
 * The toolkit for writing a recipe: see docs/recipes/writing-a-recipe.md. Applications use `@quorate/core` and the
 * recipe packages.
 *
 * @module
 */

export { type CallOptions, type ErrorContext, withDeadline } from "../async/deadline.ts";
export { isPermanentError } from "../errors/classify.ts";
export { ignoreNoNode } from "../errors/server-errors.ts";
export { codecOf } from "../value/codecs.ts";
export { Format } from "../value/format.ts";
export { deleteOwnNode } from "./cleanup.ts";
export {
  type CompareAndSetOptions,
  compareAndSet,
  isConflict,
  readNewest,
  type WriteResult,
} from "./compare-and-set/compare-and-set.ts";
export {
  type InvalidValueDetails,
  InvalidValueError,
  TypedValue,
  type TypedValueOptions,
} from "./compare-and-set/typed-value.ts";
export { type KeepOptions } from "./keep-alive/options.ts";
export { EphemeralNode, keepAlive } from "./keep-alive.ts";
export { CompositeLease } from "./lease/composite-lease.ts";
export { type Lease } from "./lease/lease.ts";
export { NodeLease, type NodeLeaseOptions } from "./lease/node-lease.ts";
export { type RetryTransientOptions, retryAcrossSessions, retryInSession, retryTransient } from "./retry.ts";
export { acquireLease } from "./wait-queue/acquire.ts";
export { type Contender, sortContenders } from "./wait-queue/contender-names.ts";
export { type AcquireLeaseOptions } from "./wait-queue/options.ts";
export { type WaitQueue } from "./wait-queue/wait-queue.ts";
