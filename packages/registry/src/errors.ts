import { QuorateError, type QuorateErrorDetails } from "@quorate/core";
import { InvalidValueError } from "@quorate/core/recipe";

/** A registered entry or a payload is invalid. Neither the message nor the cause contains any of its data. */
export class InvalidEntryError extends InvalidValueError {
  static override readonly name: string = "InvalidEntryError";
  readonly code = "INVALID_ENTRY";
}

/**
 * There is no instance to pick.
 *
 * The message counts the instances that are disabled, invalid, unreadable or filtered out, and says if the view is
 * stale. Ejection never causes this error. `service.waitFor()` waits for an instance.
 */
export class NoInstanceError extends QuorateError {
  static override readonly name: string = "NoInstanceError";
  readonly code = "NO_INSTANCE";

  constructor(message: string, details: QuorateErrorDetails = {}) {
    super(message, { ...details, retryable: true });
  }
}

/**
 * A host name matches several services whose names are equal after URL normalization, and none of them matches exactly.
 *
 * Choose one with the dispatcher's `names` option.
 */
export class AmbiguousNameError extends QuorateError {
  static override readonly name: string = "AmbiguousNameError";
  readonly code = "AMBIGUOUS_NAME";
}

/** The snapshot file could not be read, used or written. This is never fatal: discovery continues without it. */
export class RegistrySnapshotError extends QuorateError {
  static override readonly name: string = "RegistrySnapshotError";
  readonly code = "REGISTRY_SNAPSHOT";
  /** The file's path, as it was given. */
  readonly file: string;

  constructor(message: string, details: QuorateErrorDetails & { readonly file: string }) {
    super(message, details);
    this.file = details.file;
  }
}
