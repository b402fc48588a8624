import { checkInteger, invalidArgument } from "@quorate/core/internal";

/** Identifies one write to a znode. */
export interface VersionStamp {
  readonly version: number | undefined;
  readonly mzxid: bigint;
  /** The time of the write in milliseconds since 1970. It distinguishes writes whose zxids repeat after a restore. */
  readonly timeMs: number | undefined;
}

/**
 * Reads a version that a caller passes back: the object that a recipe has returned, or its copy through JSON, in which
 * `mzxid` and `time` are strings.
 *
 * @param name the argument's name in an error
 * @throws InvalidArgumentError
 */
export function versionStampOf(
  name: string,
  given: unknown,
  context: { readonly op: string; readonly path: string },
): VersionStamp {
  const { version, mzxid, time } = (given ?? {}) as Readonly<Record<string, unknown>>;
  const isMzxid = typeof mzxid === "bigint" || (typeof mzxid === "string" && /^-?\d{1,19}$/.test(mzxid));
  if (!isMzxid) throw invalidArgument(`${name}.mzxid`, "a bigint, or its digits in a string", mzxid, context);
  // oxlint-disable-next-line no-restricted-globals -- parses the caller's date
  const timeMs = time === undefined || time === null ? undefined : new Date(time as Date | string).getTime();
  if (Number.isNaN(timeMs)) throw invalidArgument(`${name}.time`, "a Date, or its ISO string", time, context);
  if (version !== undefined) checkInteger(`${name}.version`, version, { min: -(2 ** 31) }, context);
  return { version: version as number | undefined, mzxid: BigInt(mzxid), timeMs };
}
