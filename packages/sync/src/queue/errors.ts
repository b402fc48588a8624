/** Interprets the errors of the queue's transactions. */

import { ClosedError, ServerError, SessionExpiredError } from "@quorate/core";

export function isQuotaExceeded(error: unknown): boolean {
  return error instanceof ServerError && error.code === "QUOTA_EXCEEDED";
}

/** Runs the reads that determine the outcome of a write whose response was lost. If the session ends first, the error has `outcome: "unknown"`. */
export async function determineOutcome<T>(read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (cause) {
    const details = { outcome: "unknown", cause } as const;
    if (cause instanceof SessionExpiredError) {
      const { message, op, path, endedBy } = cause;
      throw new SessionExpiredError(message, { ...details, op, path, endedBy });
    }
    if (cause instanceof ClosedError) {
      throw new ClosedError(cause.message, { ...details, op: cause.op, path: cause.path });
    }
    throw cause;
  }
}
