import {
  defaultMaxFrameBytes,
  ErrorCode,
  type Operation,
  ProtocolError,
  type QuorateError,
  type Reader,
  ReplyHeader,
} from "@quorate/protocol";
import { ConnectionLossError, TooLargeError } from "../errors/client-errors.ts";
import { AuthFailedError, errorFromServer, isSessionOver } from "../errors/server-errors.ts";
import { pathOf } from "./request-errors.ts";
import { isWrite } from "./responses.ts";
import type { SessionFailure } from "./session-connection.ts";

/** The first byte of a TLS alert record. A ConnectResponse is short, so its length prefix always starts with 0. */
export const tlsAlert = 0x15;

/** The error for a plaintext connection to a TLS port. */
export function tlsRequiredError(): ProtocolError {
  return new ProtocolError("the server expects TLS on this port");
}

/**
 * The error for a connection that closed during the handshake. The server gives no reason, so the message lists the
 * possible ones.
 */
export function handshakeClosedError(cause: Error): Error {
  const reasons =
    "the server may be lagging behind this client, cut off from the quorum, at its connection limit, or configured differently for TLS";
  return new Error(`${cause.message} during the handshake: ${reasons}`, { cause });
}

/** The size of a reply header. A ConnectResponse is longer. */
export const replyHeaderBytes = 16;

/**
 * Creating a session is a write, so a read-only server without local sessions rejects it. Instead of a ConnectResponse,
 * it sends a reply header with an error code.
 */
export function sessionRejectedError(reader: Reader): QuorateError {
  const { err } = ReplyHeader.read(reader);
  return errorFromServer(err, { op: "createSession" });
}

/**
 * Returns the session failure that an error code implies, if any. Any response may carry such a code, even a ping's: a
 * server that requires authentication rejects the first request of any kind and closes the connection.
 */
export function sessionFailureOf(errorCode: number): SessionFailure | undefined {
  if (isSessionOver(errorCode)) return { kind: "expired" };
  if (errorCode !== ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH) return undefined;
  return { kind: "auth-failed", cause: new AuthFailedError(errorCode, { op: "connect" }) };
}

/**
 * Whether the error code means that the credential is wrong. Otherwise the server could not check it, and the client
 * sends it again on the next connection.
 */
export function isCredentialRejected(errorCode: number): boolean {
  return !isSessionOver(errorCode) && !errorFromServer(errorCode).retryable;
}

/**
 * The error for SESSION_MOVED: another connection owns the session, or this server has not yet learned that the session
 * moved to it.
 */
export function sessionMovedError(operation: Operation, cause: QuorateError): ConnectionLossError {
  return notApplied(operation, "the session moved to another server", cause);
}

/** The error for a request that is rejected because too many bytes are waiting to be sent. */
export function sendBufferFullError(operation: Operation): ConnectionLossError {
  return notApplied(operation, "the send buffer is full: requests are made faster than the server reads them");
}

function notApplied(operation: Operation, reason: string, cause?: QuorateError): ConnectionLossError {
  const { op } = operation;
  return new ConnectionLossError(`${op}: ${reason}`, { op, path: pathOf(operation), outcome: "not-applied", cause });
}

/**
 * Returns the error for a read whose response exceeds the frame limit. The connection skips that response and
 * continues.
 *
 * @param operation the oldest pending request, if the frame has its xid
 * @throws if the connection must break: ProtocolError if the frame is not a response, and TooLargeError for a write.
 *   Callers take a TooLargeError to mean that nothing was written, so the write has to fail with an unknown outcome.
 */
export function responseTooLargeError(operation: Operation | undefined, bytes: number): TooLargeError {
  if (operation === undefined) throw new ProtocolError(`frame length ${bytes} is outside 0..${defaultMaxFrameBytes}`);
  const { op } = operation;
  const message = `${op}: the response has ${bytes} bytes, but the client accepts at most ${defaultMaxFrameBytes}`;
  const error = new TooLargeError(message, { op, path: pathOf(operation) });
  if (isWrite(op)) throw error;
  return error;
}

/** The error for a request that exceeds the server's size limit. */
export function requestTooLargeError(operation: Operation, bytes: number, limit: number): TooLargeError {
  const { op } = operation;
  const message = `${op}: the request has ${bytes} bytes, but the server accepts at most ${limit} (jute.maxbuffer)`;
  return new TooLargeError(message, { op, path: pathOf(operation) });
}
