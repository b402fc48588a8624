import type { KeptVersion } from "@quorate/config";
import { UsageError } from "../../cli/exit-status.ts";
import { parseVersion } from "../../cli/option-values.ts";

/** A version's number, or its mzxid. */
export type VersionArgument = number | bigint;

/** An mzxid is hexadecimal, as ZooKeeper prints it. */
export function parseVersionArgument(text: string): VersionArgument {
  return /^0x[\da-f]{1,16}$/i.test(text) ? BigInt(text) : parseVersion(text);
}

export function formatVersionArgument(wanted: VersionArgument): string {
  return typeof wanted === "bigint" ? `0x${wanted.toString(16)}` : String(wanted);
}

/** @throws UsageError if several versions have the number, as they can after the znode was recreated */
export function findVersion(
  listed: readonly KeptVersion<string>[],
  wanted: VersionArgument,
): KeptVersion<string> | undefined {
  const versions = listed.flatMap((kept) => [kept, ...(kept.duplicates ?? []).map((other) => ({ ...kept, ...other }))]);
  if (typeof wanted === "bigint") return versions.find(({ mzxid }) => mzxid === wanted);
  const found = versions.filter(({ version }) => version === wanted);
  if (found.length < 2) return found[0];
  const choices = found.map(({ mzxid, time }) => `${formatVersionArgument(mzxid)} (${time.toISOString()})`).join(", ");
  throw new UsageError(`several versions have the number ${wanted}; pass the mzxid of one instead: ${choices}`);
}
