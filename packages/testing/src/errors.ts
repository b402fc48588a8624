import { QuorateError, type QuorateErrorDetails } from "@quorate/protocol";

/**
 * The ensemble did not start, a member did not reach the requested state, or the ensemble was not ready in time. The
 * message or the `cause` contains the original error from Docker or Java.
 */
export class EnsembleError extends QuorateError {
  static override readonly name: string = "EnsembleError";
  readonly code = "ENSEMBLE";
  /** The member with the problem; undefined if the problem concerns the whole ensemble. */
  readonly memberId: number | undefined;

  constructor(message: string, details: QuorateErrorDetails & { readonly memberId?: number } = {}) {
    super(message, details);
    this.memberId = details.memberId;
  }
}

/** A call on the embedded server failed: an option is out of range, the port is in use, or a session does not exist. */
export class EmbeddedServerError extends QuorateError {
  static override readonly name: string = "EmbeddedServerError";
  readonly code = "EMBEDDED_SERVER";

  constructor(message: string, details: QuorateErrorDetails = {}) {
    super(message, details);
  }
}
