/**
 * The stored names of contenders: one row for each kind, and one parser. A name is a prefix, a marker and a sequence
 * number, as in `_c_<uuid>-lock-0000000007`.
 *
 * @module
 */
import { nodeName, parentPath } from "./path.ts";

interface ContenderKind {
  /** The part of the name that precedes the sequence number. */
  readonly marker: string;
  /** The kind of recipe, as messages name it. */
  readonly kind: string;
  /** The child of the recipe's path that has the contenders. Default: they are children of the path itself. */
  readonly subdirectory?: string;
  /**
   * Whether another kind must not wait for it. That is useless after a contender that stays for life, and after kazoo,
   * which by default does not wait in turn.
   */
  readonly isIncompatible?: boolean;
  /** Whether only Quorate uses the marker, so that it counts only in a protected name, and in the kind's subdirectory. */
  readonly isOnlyProtected?: boolean;
}

const table = [
  { marker: "lock-", kind: "mutex" },
  { marker: "__READ__", kind: "read-write lock" },
  { marker: "__WRIT__", kind: "read-write lock" },
  { marker: "latch-", kind: "leader latch", isIncompatible: true },
  { marker: "turn-", kind: "schedule", isIncompatible: true, isOnlyProtected: true },
  { marker: "__lock__", kind: "kazoo lock", isIncompatible: true },
  { marker: "__rlock__", kind: "kazoo lock", isIncompatible: true },
  { marker: "lease-", kind: "semaphore", subdirectory: "leases" },
  { marker: "member-", kind: "group of shards", subdirectory: "members", isOnlyProtected: true },
] as const;

export type RecipeKind = (typeof table)[number]["kind"];

type Row = ContenderKind & { readonly kind: RecipeKind };

const rows: readonly Row[] = table;
const rowsByMarker = new Map(rows.map((row) => [row.marker, row]));
const allMarkers = [...rowsByMarker.keys()];

/** The kinds whose contenders are children of the recipe's path. */
export const kindsByMarker: ReadonlyMap<string, RecipeKind> = new Map(
  rows.filter(({ subdirectory }) => subdirectory === undefined).map(({ marker, kind }) => [marker, kind]),
);

export type SubdirectoryKind = Row & { readonly subdirectory: string };

/** The kinds whose live znodes are in a subdirectory. The subdirectory alone proves nothing: it can outlive them. */
export const subdirectoryKinds: readonly SubdirectoryKind[] = rows.filter(
  (row): row is SubdirectoryKind => row.subdirectory !== undefined,
);

export function isIncompatible(marker: string): boolean {
  return rowsByMarker.get(marker)?.isIncompatible === true;
}

/** Whether the name starts as those of Quorate, Curator and kazoo do, unlike the directory of a nested lock. */
export function isProtectedName(name: string): boolean {
  return /^(?:_c_|[\da-f]{32}__)/.test(name);
}

/** What a path shows without knowledge of the other znodes. */
export interface RecognizedContender {
  readonly kind: RecipeKind;
  readonly sequence: number;
  /**
   * What precedes the marker: see `isProtectedName()`; a UUID alone, as some lock libraries use; or any other text that
   * ends in a hyphen. The later ones are more likely to be the application's own znodes.
   */
  readonly prefix: "protected" | "uuid" | "other";
}

/** Recognizes a contender of any kind. A name without a prefix, such as `lease-1700000000`, does not count. */
export function recognizeContender(path: string): RecognizedContender | undefined {
  const name = nodeName(path);
  const contender = parseContender(name, allMarkers);
  if (contender === undefined) return undefined;
  const { marker, sequence } = contender;
  const { kind, subdirectory, isOnlyProtected = false } = rowsByMarker.get(marker) as Row;
  if (isOnlyProtected && subdirectory !== undefined && nodeName(parentPath(path)) !== subdirectory) return undefined;
  if (isProtectedName(name)) return { kind, sequence, prefix: "protected" };
  if (isOnlyProtected) return undefined;
  const prefix = name.slice(0, name.lastIndexOf(marker));
  if (/^[\da-f-]{32,}$/.test(prefix)) return { kind, sequence, prefix: "uuid" };
  return prefix.endsWith("-") ? { kind, sequence, prefix: "other" } : undefined;
}

export interface ParsedContender {
  readonly name: string;
  readonly marker: string;
  readonly sequence: number;
  /** Orders contenders that have the same sequence number. */
  readonly rank: number;
}

/**
 * The server formats a sequence number as `%010d`. A name with two numbers sorts directly after the contender that has
 * the first one. Curator uses such names for a writer that also takes the read lock.
 */
const sequenceSuffix = /^(\d{10}|-\d{9,10})(\d{10}|-\d{9,10})?$/;

/** Only lock clients create protected names, so an unpadded number is accepted in them. */
const unpaddedSuffix = /^(\d{1,9})$/;

/** Parses a name that ends in one of the markers and a sequence number. */
export function parseContender(name: string, markers: readonly string[]): ParsedContender | undefined {
  for (const marker of markers) {
    const at = name.lastIndexOf(marker);
    if (at === -1 || endsLongerWord(name, at, marker)) continue;
    const sequence = tenDigitsFrom(name, at + marker.length);
    if (sequence !== undefined) return { name, marker, sequence, rank: -1 };
    const suffix = name.slice(at + marker.length);
    const match = sequenceSuffix.exec(suffix) ?? (name.startsWith("_c_") ? unpaddedSuffix.exec(suffix) : null);
    if (match === null) continue;
    return { name, marker, sequence: Number(match[1]), rank: match[2] === undefined ? -1 : Number(match[2]) >>> 0 };
  }
  return undefined;
}

/** Reads the suffix of nearly every name without allocating. Undefined unless exactly ten digits remain. */
function tenDigitsFrom(name: string, start: number): number | undefined {
  if (name.length - start !== 10) return undefined;
  let value = 0;
  for (let at = start; at < name.length; at++) {
    const digit = name.charCodeAt(at) - 0x30;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  return value;
}

/** True for `lock-` in `block-`. A marker may directly follow a UUID, as kazoo's markers do. */
function endsLongerWord(name: string, at: number, marker: string): boolean {
  if (at === 0 || name[at - 1] === "-" || !/^[a-z]+-$/.test(marker)) return false;
  const prefix = name.slice(0, at);
  return /[\p{L}\d]$/u.test(prefix) && !/[\da-f-]{32}$/i.test(prefix);
}
