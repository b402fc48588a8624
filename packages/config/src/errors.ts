import { QuorateError, type QuorateErrorDetails } from "@quorate/core";
import { type InvalidValueDetails, InvalidValueError } from "@quorate/core/recipe";

/** The stored value is invalid, or a new value was rejected before it was sent. */
export class ConfigInvalidError extends InvalidValueError {
  static override readonly name: string = "ConfigInvalidError";
  readonly code = "CONFIG_INVALID";
  /** The version of the znode with the value; undefined for a new value. */
  readonly version: number | undefined;
  readonly #mzxid: bigint | undefined;

  constructor(about: string, invalid: InvalidValueDetails, details: QuorateErrorDetails = {}) {
    super(about, { ...invalid, ...details });
    this.version = invalid.version;
    this.#mzxid = invalid.mzxid;
  }

  // A getter, because test runners copy an error's own properties into JSON, which cannot hold a bigint.
  /** The zxid of the write that stored the value; undefined for a new value. */
  get mzxid(): bigint | undefined {
    // A copy, such as a redacting logger makes, has no private fields.
    return #mzxid in this ? this.#mzxid : undefined;
  }

  /** The error's fields and message, with `mzxid` as a decimal string. */
  toJSON(): object {
    return Object.assign({ message: this.message, mzxid: this.mzxid?.toString() }, this);
  }
}

/** The package that a codec requires is not installed, or cannot be loaded. */
export class MissingPackageError extends QuorateError {
  static override readonly name: string = "MissingPackageError";
  readonly code = "MISSING_PACKAGE";
  /** The name to pass to `npm install`. */
  readonly packageName: string;

  constructor(codec: string, packageName: string, cause: unknown) {
    const why = isNotFound(cause) ? "" : ` (if it is installed, loading it failed: ${(cause as Error).message})`;
    super(`codec "${codec}" needs the package ${packageName}: npm install ${packageName}${why}`, { cause });
    this.packageName = packageName;
  }
}

function isNotFound(cause: unknown): boolean {
  return ["ERR_MODULE_NOT_FOUND", "MODULE_NOT_FOUND"].includes((cause as { readonly code?: string }).code ?? "");
}

/** The snapshot file could not be read, used or written. This is never fatal: the watcher continues without it. */
export class ConfigSnapshotError extends QuorateError {
  static override readonly name: string = "ConfigSnapshotError";
  readonly code = "CONFIG_SNAPSHOT";
  /** The value of the `snapshotFile` option. */
  readonly file: string;

  constructor(message: string, { file, ...details }: QuorateErrorDetails & { readonly file: string }) {
    super(message, details);
    this.file = file;
  }
}

/** The history does not hold the requested version. */
export class VersionNotKeptError extends QuorateError {
  static override readonly name: string = "VersionNotKeptError";
  readonly code = "VERSION_NOT_KEPT";
}
