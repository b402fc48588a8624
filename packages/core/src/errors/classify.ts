import { QuorateError } from "@quorate/protocol";
import { ConnectionLossError, SessionExpiredError } from "./client-errors.ts";
import { permanentErrorCodes, ServerError } from "./server-errors.ts";

/** Client-side errors that a retry of the same request would hit again. */
const permanentCodes: ReadonlySet<unknown> = new Set<unknown>([
  "ENCODING",
  "INVALID_ARGUMENT",
  "SEQUENCE_EXHAUSTED",
  "TOO_LARGE",
  "UNSUPPORTED",
]);

/**
 * Whether a retry cannot help, as with NoAuthError or InvalidArgumentError. Only such an error ends a loop or a view.
 * An error that does not come from Quorate is treated as a bug, and so as permanent.
 */
export function isPermanentError(error: unknown): boolean {
  if (!QuorateError.isQuorateError(error)) return true;
  return permanentCodes.has(error.code) || permanentErrorCodes.has(error.code);
}

/**
 * Whether the same request may succeed later in the same session: the connection was lost, or the server is overloaded
 * or has no quorum. Errors that depend on other clients' writes, such as NoNodeError, are neither transient nor
 * permanent.
 */
export function isTransientError(error: unknown): error is ConnectionLossError | ServerError {
  return error instanceof ConnectionLossError || (error instanceof ServerError && error.retryable);
}

/** Whether the same request may succeed later, in this session or in the next one. */
export function isTransientAcrossSessions(error: unknown): boolean {
  return isTransientError(error) || error instanceof SessionExpiredError;
}

/** Whether a server has rejected persistent watches although its version has them, as WatchManagerOptimized does. */
export function isWatchRejection(error: unknown): boolean {
  if (!(error instanceof ServerError) || error.code !== "MARSHALLING_ERROR") return false;
  return error.op === "addWatch" || error.op === "setWatches";
}
