import { QuorateError, type QuorateErrorDetails } from "@quorate/protocol";

/**
 * The ensemble did not start, a member did not reach the requested state, or the ensemble did not get ready in time. The message or the
 * `cause` has Docker's or Java's own words.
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

/** The embedded server cannot fulfil a request of its user: an option is out of range, a port is taken, or it does not know a session. */
export class EmbeddedServerError extends QuorateError {
  static override readonly name: string = "EmbeddedServerError";
  readonly code = "EMBEDDED_SERVER";

  constructor(message: string, details: QuorateErrorDetails = {}) {
    super(message, details);
  }
}
