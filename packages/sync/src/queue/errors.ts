/** Interprets the errors of the queue's transactions. */

import { ClosedError, type ConnectionLossError, ServerError, type Session, SessionExpiredError } from "@quorate/core";
import { withOutcome } from "@quorate/core/internal";
import { retryInSession } from "@quorate/core/recipe";

export function isQuotaExceeded(error: unknown): boolean {
  return error instanceof ServerError && error.code === "QUOTA_EXCEEDED";
}

/**
 * Runs the reads that determine the outcome of a write whose response was lost, and retries transient errors.
 *
 * @throws with `outcome: "unknown"`, the session's end, or `lost` if the reads fail permanently
 */
export async function determineOutcome<T>(
  session: Session,
  lost: ConnectionLossError,
  read: () => Promise<T>,
): Promise<T> {
  try {
    return await retryInSession(session, read);
  } catch (cause) {
    throw cause instanceof SessionExpiredError || cause instanceof ClosedError ? withOutcome(cause, "unknown") : lost;
  }
}
