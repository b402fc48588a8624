/**
 * Keeps a recipe from reporting success for work that was only prepared.
 *
 * @module
 */

import { types } from "node:util";
import { InvalidArgumentError, LeaseLostError } from "../../errors/client-errors.ts";
import type { Lease } from "./lease.ts";
import { hasUncommitted } from "./lease-state.ts";
import { leaseStatus } from "./lease-status.ts";

/**
 * Call it when a callback has returned, and treat its error as the callback's own.
 *
 * @param lease a lease or view that no other callback uses
 * @throws InvalidArgumentError if `result` is a generator, or if a transaction of the lease is uncommitted
 */
export function assertFinished(lease: Pick<Lease, "assertHeld">, result: unknown, subject: string, path: string): void {
  if (typeof result === "object" && types.isGeneratorObject(result)) {
    const problem = "the callback returned a generator, which would not run while the lease is held";
    const advice = "use an async function, and consume it in the callback";
    throw new InvalidArgumentError(`${subject}: ${problem}; ${advice}`, { op: "run", path });
  }
  // After a loss, the callback is right to drop its transaction. This check makes a passed deadline final, so the
  // recipe reports the loss instead.
  if (hasUncommitted(lease) && leaseStatus(lease) !== "lost") assertCommitted(lease, subject, { op: "run", path });
}

/** @throws InvalidArgumentError if a transaction of the lease has operations, but no call of `commit()` */
export function assertCommitted(lease: object, subject: string, context: { op: string; path: string }): void {
  if (!hasUncommitted(lease)) return;
  const problem = "a transaction has operations but was not committed, so it wrote nothing";
  const advice = "call its commit(), or build it only when it is needed";
  throw new InvalidArgumentError(`${subject}: ${problem}; ${advice}`, context);
}

export function callbackFailed(subject: string, cause: unknown): LeaseLostError {
  return new LeaseLostError(`${subject} is being released: its callback failed`, { reason: "released", cause });
}
