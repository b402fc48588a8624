/**
 * How a callback that holds a lease ends, in every recipe.
 *
 * @module
 */

import { types } from "node:util";
import type { Logger } from "../../diagnostics/logger.ts";
import { InvalidArgumentError, LeaseLostError } from "../../errors/client-errors.ts";
import type { Lease } from "./lease.ts";
import { hasUncommitted, interrupt, peekSignal } from "./lease-state.ts";
import { leaseStatus } from "./lease-status.ts";

/**
 * - `returned`: the callback has returned, and has left no unfinished work.
 * - `stopped`: it has thrown because it was asked to stop, or had lost its lease.
 * - `failed`: it has thrown anything else, or has returned a generator or left a transaction uncommitted.
 */
export type CallbackEnd<T = unknown> =
  | { readonly kind: "returned"; readonly result: T }
  | { readonly kind: "stopped"; readonly error: unknown }
  | { readonly kind: "failed"; readonly error: unknown };

interface CallbackOptions {
  /** Names the lease in messages, such as `lock /locks/orders`. */
  readonly subject: string;
  readonly path: string;
  /** Each asks the callback to stop, as the lease's signal does. */
  readonly stopSignals?: readonly (AbortSignal | undefined)[];
  /** Whether the recipe will discard the result, so that unfinished work is no error. Called only if there is some. */
  readonly isDiscarded?: () => boolean;
  /** The reason of the lease's signal after a failure. Default: a LeaseLostError with the reason `"released"`. */
  readonly abortReason?: (cause: unknown) => Error;
}

type CallbackLease = Pick<Lease, "signal" | "assertHeld">;

/**
 * Calls `callback`, and checks that it has finished its work. Unless it has, the lease's signal aborts: the callback's
 * other calls, as in a `Promise.all()`, must not continue under the next holder. Never rejects, and releases nothing.
 *
 * @param lease a lease or view that no other callback uses
 */
export async function runCallback<Held extends CallbackLease, T>(
  lease: Held,
  callback: (lease: Held) => Promise<T> | T,
  options: CallbackOptions,
): Promise<CallbackEnd<T>> {
  try {
    const result = await callback(lease);
    const unfinished = unfinishedWork(lease, result, options);
    if (unfinished !== undefined && options.isDiscarded?.() !== true) throw unfinished;
    return { kind: "returned", result };
  } catch (error) {
    return abortAfter(error, lease, options);
  }
}

function unfinishedWork(lease: CallbackLease, result: unknown, { subject, path }: CallbackOptions): Error | undefined {
  if (typeof result === "object" && types.isGeneratorObject(result)) {
    const problem = "the callback returned a generator, which would not run while the lease is held";
    const advice = "use an async function, and consume it in the callback";
    return new InvalidArgumentError(`${subject}: ${problem}; ${advice}`, { op: "run", path });
  }
  // After a loss, the callback is right to drop its transaction. This check makes a passed deadline final, so the
  // recipe reports the loss instead.
  if (!hasUncommitted(lease) || leaseStatus(lease) === "lost") return undefined;
  return uncommittedError(subject, { op: "run", path });
}

function abortAfter(error: unknown, lease: CallbackLease, options: CallbackOptions): CallbackEnd<never> {
  const { subject, stopSignals = [], abortReason } = options;
  const signal = peekSignal(lease);
  // After a blocked event loop, `assertHeld()` reports the loss before the signal does.
  if (!signal.aborted && error instanceof LeaseLostError && leaseStatus(lease) === "lost") {
    interrupt(lease, error);
    return { kind: "stopped", error };
  }
  const isStopped = [signal, ...stopSignals].some((each) => each?.aborted === true && isCausedBy(error, each));
  const message = `${subject} is being released: its callback failed`;
  interrupt(lease, abortReason?.(error) ?? new LeaseLostError(message, { reason: "released", cause: error }));
  return { kind: isStopped ? "stopped" : "failed", error };
}

/** A request with a timeout of its own also rejects with an AbortError, so a name counts only without a cause. */
function isCausedBy(error: unknown, signal: AbortSignal, depth = 0): boolean {
  if (error === signal.reason) return true;
  try {
    const { name = "", cause } = Object(error) as Partial<Error>;
    if (cause === undefined) return ["AbortError", "AbortedError", "CanceledError"].includes(name);
    return depth < 5 && isCausedBy(cause, signal, depth + 1);
  } catch {
    return false;
  }
}

/**
 * Logs the error of a callback that was asked to stop or has lost its lease. No caller receives that error, although it
 * may mean that the final write has failed.
 */
export function logLateError(end: Exclude<CallbackEnd, { kind: "returned" }>, subject: string, logger: Logger): void {
  const level = end.kind === "stopped" ? "debug" : "warn";
  logger[level](`the callback of ${subject} failed after it was asked to stop`, { error: end.error });
}

/** @throws InvalidArgumentError if a transaction of the lease has operations, but no call of `commit()` */
export function assertCommitted(lease: object, subject: string, context: { op: string; path: string }): void {
  if (hasUncommitted(lease)) throw uncommittedError(subject, context);
}

function uncommittedError(subject: string, context: { op: string; path: string }): Error {
  const problem = "a transaction has operations but was not committed, so it wrote nothing";
  const advice = "call its commit(), or build it only when it is needed";
  return new InvalidArgumentError(`${subject}: ${problem}; ${advice}`, context);
}
