import type { CallOutcome } from "./ejection.ts";

/** The fields by which the errors of Node.js, axios, got and ky tell what has happened. */
interface CallError {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly syscall?: unknown;
  readonly cause?: CallError | null;
  readonly response?: { readonly status?: number; readonly statusCode?: number } | null;
}

/**
 * Whether an abort has the reason of `AbortSignal.timeout()` or of axios' `timeout`. Node.js' own APIs wrap a reason in
 * an `AbortError`.
 */
export function isTimeout(reason: unknown): boolean {
  const given = reason as CallError | null | undefined;
  const error = given?.name === "AbortError" ? given.cause : given;
  // A system error that has become the reason of an abort comes from another connection.
  return error?.name === "TimeoutError" || (error?.code === "ETIMEDOUT" && error.syscall === undefined);
}

/** What the rejection of a call says about the instance. */
export function outcomeOfError(error: unknown): CallOutcome {
  const { name, response } = (error ?? {}) as CallError;
  if (isTimeout(error)) return "failure";
  if (name === "AbortError") return "cancelled";
  // Not 3xx: got's error has the response of a redirect if the next request breaks.
  const status = response?.status ?? response?.statusCode ?? 0;
  return status >= 400 && status < 500 ? "success" : "failure";
}
