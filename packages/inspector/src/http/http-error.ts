import { QuorateError } from "@quorate/core";
import { hasUnknownOutcome, messageOf } from "@quorate/core/internal";
import { InvalidTextError, PartialChangeError } from "../inspection/changes/change-refused-error.ts";
import type { ErrorBody } from "../view.ts";

/** An invalid or forbidden request. */
export class HttpError extends Error {
  override readonly name = "HttpError";
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

const statuses: Readonly<Record<string, number>> = {
  INVALID_ARGUMENT: 400,
  INVALID_VALUE: 400,
  TOO_LARGE: 413,
  NO_AUTH: 403,
  CHANGE_REFUSED: 403,
  NO_NODE: 404,
  VERSION_NOT_KEPT: 404,
  BAD_VERSION: 409,
  NODE_EXISTS: 409,
  TRIGGER_LIMIT: 409,
  CONNECTION_LOSS: 503,
  SESSION_EXPIRED: 503,
  CLOSED: 503,
  ABORTED: 503,
  TIMEOUT: 504,
};

export function statusOf(error: unknown): number {
  if (error instanceof HttpError) return error.status;
  return (QuorateError.isQuorateError(error) ? statuses[error.code] : undefined) ?? 500;
}

export function errorBodyOf(error: unknown): ErrorBody {
  const hasCode = error instanceof HttpError || QuorateError.isQuorateError(error);
  const outcome = error instanceof PartialChangeError ? "partial" : hasUnknownOutcome(error) ? "unknown" : undefined;
  const invalidText = error instanceof InvalidTextError ? error.invalidText : undefined;
  return {
    code: hasCode ? error.code : "FAILED",
    message: messageOf(error),
    ...(outcome && { outcome }),
    ...(invalidText && { invalidText }),
  };
}
