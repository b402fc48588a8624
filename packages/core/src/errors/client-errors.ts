import { QuorateError, type QuorateErrorDetails } from "@quorate/protocol";
import type { Capability } from "../driver/capability.ts";

/** The known effect of a failed write: `"not-applied"` if it provably never took effect, `"unknown"` if it was on its way and the answer was lost. */
export type Outcome = "unknown" | "not-applied";

interface OutcomeDetails extends QuorateErrorDetails {
  readonly outcome?: Outcome | undefined;
}

/** A call that ended before its answer came: the error has to say whether a write took effect. */
abstract class OutcomeError extends QuorateError {
  /** Default `"unknown"`. */
  readonly outcome: Outcome;

  constructor(message: string, details: OutcomeDetails = {}) {
    super(message, details);
    this.outcome = details.outcome ?? "unknown";
  }
}

/** The connection broke before the answer came, or the client got none in time. */
export class ConnectionLossError extends OutcomeError {
  static override readonly name: string = "ConnectionLossError";
  readonly code = "CONNECTION_LOSS";

  constructor(message: string, details: OutcomeDetails = {}) {
    super(message, { ...details, retryable: true });
  }
}

/** The ZooKeeper session ended: the server said so, or the local deadline passed without any server's answer. */
export class SessionExpiredError extends OutcomeError {
  static override readonly name: string = "SessionExpiredError";
  readonly code = "SESSION_EXPIRED";
  /** Whether the server or the local deadline ended the session. */
  readonly endedBy: "server" | "deadline";

  constructor(
    message: string,
    details: OutcomeDetails & { readonly endedBy?: "server" | "deadline" | undefined } = {},
  ) {
    super(message, details);
    this.endedBy = details.endedBy ?? "server";
  }
}

/** The client, session or recipe was closed, or was closing, at the time of the call. */
export class ClosedError extends OutcomeError {
  static override readonly name: string = "ClosedError";
  readonly code = "CLOSED";
}

/** `timeoutMs` passed. */
export class TimeoutError extends OutcomeError {
  static override readonly name: string = "TimeoutError";
  readonly code = "TIMEOUT";

  constructor(message: string, details: OutcomeDetails = {}) {
    super(message, { ...details, retryable: true });
  }
}

/** The caller's `signal` aborted; its reason is the `cause`. */
export class AbortedError extends OutcomeError {
  static override readonly name: string = "AbortedError";
  readonly code = "ABORTED";
}

/** No session could be opened. `attempts` lists every server tried, newest failure of each. */
export class ConnectError extends QuorateError {
  static override readonly name: string = "ConnectError";
  readonly code = "CONNECT";
  readonly attempts: readonly ConnectAttempt[];

  constructor(message: string, details: QuorateErrorDetails & { readonly attempts: readonly ConnectAttempt[] }) {
    super(message, { ...details, retryable: true });
    this.attempts = details.attempts;
  }
}

export interface ConnectAttempt {
  /** `host:port` as given in the connect string. */
  readonly server: string;
  readonly cause: Error;
}

/** An argument or option that can never work, found before anything was sent. */
export class InvalidArgumentError extends QuorateError {
  static override readonly name: string = "InvalidArgumentError";
  readonly code = "INVALID_ARGUMENT";
}

/** The request is larger than the server accepts (`jute.maxbuffer`); it was not sent, as the server would have cut the connection. */
export class TooLargeError extends QuorateError {
  static override readonly name: string = "TooLargeError";
  readonly code = "TOO_LARGE";
}

/** The paths of the session's ephemeral znodes would be too long in total for the transaction that ends the session. Nothing was sent. */
export class EphemeralLimitError extends QuorateError {
  static override readonly name: string = "EphemeralLimitError";
  readonly code = "EPHEMERAL_LIMIT";

  constructor(message: string, details: QuorateErrorDetails = {}) {
    super(message, { ...details, retryable: true });
  }
}

/** The directory's sequence counter is at its maximum, where the servers repeat numbers. Delete the directory, or use another one. */
export class SequenceExhaustedError extends QuorateError {
  static override readonly name: string = "SequenceExhaustedError";
  readonly code = "SEQUENCE_EXHAUSTED";
}

/** The server, the driver or the runtime in use cannot do this; the message names an alternative that can. */
export class UnsupportedError extends QuorateError {
  static override readonly name: string = "UnsupportedError";
  readonly code = "UNSUPPORTED";
  /** The capability that the driver or the server in use lacks; undefined if only the server's refusal says so. */
  readonly capability: Capability | undefined;

  constructor(message: string, details: QuorateErrorDetails & { readonly capability?: Capability | undefined } = {}) {
    super(message, details);
    this.capability = details.capability;
  }
}

/** The lease is over: someone else may be the holder now. */
export class LeaseLostError extends QuorateError {
  static override readonly name: string = "LeaseLostError";
  readonly code = "LEASE_LOST";
  readonly reason: LeaseLostReason;

  constructor(message: string, details: QuorateErrorDetails & { readonly reason: LeaseLostReason }) {
    super(message, details);
    this.reason = details.reason;
  }
}

/**
 * `session-ended`: the server said so, or the client was closed. `deadline-passed`: no server confirmed the session in time. `node-deleted`: someone
 * else removed the holder's znode. `suspended`: the connection is away and the recipe's policy does not wait. `released`: the holder itself gave the
 * lease back.
 */
export type LeaseLostReason = "session-ended" | "deadline-passed" | "node-deleted" | "suspended" | "released";
