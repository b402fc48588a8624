import type { Readable } from "node:stream";
import type { Dispatcher } from "undici";
import { isOwnError, isTimeout } from "../balancing/call-errors.ts";
import type { CallOutcome } from "../balancing/ejection.ts";
import type { RequestEnd } from "./observed-handler.ts";
import { isAbortOf, signalOf, uploadOf } from "./waiting-requests.ts";

/** What the end of a request says about its instance. */
export function outcomeOf(request: Dispatcher.DispatchOptions, end: RequestEnd, hasBadStatus: boolean): CallOutcome {
  const { status, error, isCancelled, wasWaiting } = end;
  // The status counts even if the caller then discards the body, as the retry interceptor of undici 6 does.
  if (hasBadStatus) return "failure";
  // After the headers, undici's request() aborts without its signal's reason.
  if (isCancelled && wasWaiting && (isTimeout(error) || isTimeout(signalOf(request)?.reason))) return "failure";
  // A good status must count too, or the occasional failures of a healthy instance would all be consecutive.
  if (isCancelled && status !== undefined) return "success";
  if (isCancelled || isOwnError(error)) return "cancelled";
  // undici 8 aborts a request that still waits for its connection, and no controller reports that.
  if (isAbortOf(request, error) && !isTimeout(error)) return "cancelled";
  return error === undefined ? "success" : "failure";
}

/** Whether another instance may take a request that failed before anything was sent. */
export function isRetryable(request: Dispatcher.DispatchOptions, error: Error): boolean {
  return !isOwnError(error) && !isAbortOf(request, error) && !isUsedStream(request);
}

/** Whether the body is a stream that may have lost data, so that the request cannot be retried. */
export function isUsedStream(request: Dispatcher.DispatchOptions): boolean {
  const stream: Partial<Readable> | undefined = uploadOf(request);
  if (stream === undefined) return false;
  return stream.readableDidRead !== false || stream.readableFlowing === true || stream.readable !== true;
}
