import { QuorateError } from "@quorate/protocol";
import { ClosedError, ConnectionLossError, type Outcome, SessionExpiredError } from "./client-errors.ts";

/** Whether the call may have been applied although it failed. */
export function hasUnknownOutcome(error: unknown): boolean {
  return QuorateError.isQuorateError(error) && "outcome" in error && error.outcome === "unknown";
}

/** Whether the connection or the session was lost. The call may succeed on the next one. */
export function isConnectionOrSessionLoss(error: unknown): error is ConnectionLossError | SessionExpiredError {
  return error instanceof ConnectionLossError || error instanceof SessionExpiredError;
}

/** Whether the connection or the session was lost after a write was sent. */
export function isResponseLost(error: unknown): boolean {
  return isConnectionOrSessionLoss(error) && error.outcome === "unknown";
}

/** Whether no server was available and nothing was applied. Safe to retry. */
export function isServerUnavailable(error: unknown): boolean {
  return isConnectionOrSessionLoss(error) && error.outcome === "not-applied";
}

/**
 * Corrects the outcome of a lost connection, an expired session or a closed client. An error describes only its own
 * request, while the caller must learn the outcome of the whole call. Other errors are returned unchanged.
 */
export function withOutcome(error: unknown, outcome: Outcome): unknown {
  const isLoss = isConnectionOrSessionLoss(error) || error instanceof ClosedError;
  if (!isLoss || error.outcome === outcome) return error;
  const details = { op: error.op, path: error.path, cause: error, outcome };
  if (error instanceof SessionExpiredError) {
    return new SessionExpiredError(error.message, { ...details, endedBy: error.endedBy });
  }
  return new (error instanceof ClosedError ? ClosedError : ConnectionLossError)(error.message, details);
}

/** For the error of a call that cannot have changed anything: a read, or a write that was never sent. */
export function asNotApplied(error: unknown): unknown {
  return withOutcome(error, "not-applied");
}

/** For a read that precedes a write: use it as `reading.catch(throwNotApplied)`. */
export function throwNotApplied(error: unknown): never {
  throw asNotApplied(error);
}
