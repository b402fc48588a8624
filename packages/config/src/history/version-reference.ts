import { InvalidArgumentError } from "@quorate/core";
import { describeValue, isReference } from "@quorate/core/internal";
import { versionStampOf } from "@quorate/document";
import type { Version } from "./base.ts";

/** A znode version, an mzxid, or an object with an mzxid. After a copy through JSON, an mzxid is a string. */
export type VersionReference =
  | number
  | bigint
  | string
  | { readonly mzxid: bigint | string; readonly version?: number | undefined };

/** The version that a rollback restores. It has a number, an mzxid, or both. */
export interface WantedVersion {
  readonly version?: number | undefined;
  readonly mzxid?: bigint;
  /** Whether the caller has passed a string, and so may have meant a version number from a URL or a form. */
  readonly isString?: boolean;
}

/** @throws InvalidArgumentError */
export function wantedVersion(reference: VersionReference, path: string): WantedVersion {
  const context = { op: "rollback", path };
  if (Number.isInteger(reference)) return { version: reference as number };
  if (typeof reference === "bigint") return { mzxid: reference };
  if (typeof reference === "string")
    return { ...versionStampOf("version", { mzxid: reference }, context), isString: true };
  if (isReference(reference) && "mzxid" in reference) return versionStampOf("version", reference, context);
  throw new InvalidArgumentError(invalidReference(path, reference), context);
}

/** @throws InvalidArgumentError if the caller may mean more than one version */
export function findVersion(versions: readonly Version[], wanted: WantedVersion, path: string): Version | undefined {
  const context = { op: "rollback", path };
  const matching = versions.filter((version) => matches(version, wanted));
  if (wanted.mzxid === undefined && matching.length > 1) {
    const remedy = `pass the version object, or its mzxid: ${matching.map(({ mzxid }) => mzxid).join(" or ")}`;
    const message = `rollback ${path}: several versions in the history have the number ${wanted.version}; ${remedy}`;
    throw new InvalidArgumentError(message, context);
  }
  if (wanted.isString === true && versions.some(({ version }) => BigInt(version) === wanted.mzxid)) {
    const message = `${invalidReference(path, String(wanted.mzxid))}, which may be a version number or an mzxid`;
    throw new InvalidArgumentError(message, context);
  }
  return matching.at(-1);
}

/** An imported history has the zxids of another ensemble, which can repeat here. So both fields must match. */
export function matches({ version, mzxid }: Version, wanted: WantedVersion): boolean {
  return version === (wanted.version ?? version) && (wanted.mzxid === undefined || mzxid === String(wanted.mzxid));
}

function invalidReference(path: string, given: unknown): string {
  return `rollback ${path}: version must be an integer, an mzxid as a bigint, or a version object, got ${describeValue(given)}`;
}
