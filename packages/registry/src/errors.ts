import { QuorateError, type QuorateErrorDetails } from "@quorate/core";
import { InvalidValueError } from "@quorate/core/recipe";

/** A registered entry or a payload is invalid. Neither the message nor the cause contains any of its data. */
export class InvalidEntryError extends InvalidValueError {
  static override readonly name: string = "InvalidEntryError";
  readonly code = "INVALID_ENTRY";
}

/** There is no instance to pick. */
export class NoInstanceError extends QuorateError {
  static override readonly name: string = "NoInstanceError";
  readonly code = "NO_INSTANCE";

  constructor(message: string, details: QuorateErrorDetails = {}) {
    super(message, { ...details, retryable: true });
  }
}

/**
 * A host name matches several services whose names are equal after URL normalization, and none of them matches exactly.
 */
export class AmbiguousNameError extends QuorateError {
  static override readonly name: string = "AmbiguousNameError";
  readonly code = "AMBIGUOUS_NAME";
}
