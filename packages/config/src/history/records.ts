import { joinPath, nodeName, parentPath, parseJson } from "@quorate/core/internal";

/** One version in the history's index, as stored in the head's JSON. */
export interface HistoryRecord {
  /** The name of the znode, below the head, that holds this version's bytes. */
  readonly entry: string;
  readonly version: number;
  readonly author?: string | undefined;
  /** Lets a client recognize its own write after a lost response. */
  readonly id?: string | undefined;
  /** The mzxid in decimal. Omitted for the newest version, which shares the head's mzxid. */
  readonly mzxid?: string | undefined;
  /** Milliseconds since the epoch, by the server's clock. Omitted for the newest version. */
  readonly time?: number | undefined;
  /** The mzxid of the version whose bytes were written again. */
  readonly rollbackOf?: string | undefined;
}

/** Parses the index into records, oldest first. Returns undefined if it is invalid. */
export function recordsIn(data: Uint8Array | null): HistoryRecord[] | undefined {
  try {
    const { format, versions } = parseJson(Buffer.from(data ?? []).toString(), maxIndexBytes) as {
      readonly format: unknown;
      readonly versions: HistoryRecord[];
    };
    return format === 1 && versions.every(isRecord) ? versions : undefined;
  } catch {
    return undefined;
  }
}

const maxIndexBytes = 4 * 1024 * 1024;

function isRecord({ entry, version, author, mzxid, rollbackOf }: HistoryRecord): boolean {
  const isZxid = (zxid: unknown): boolean => zxid === undefined || (typeof zxid === "string" && /^-?\d+$/.test(zxid));
  const isAuthor = typeof author !== "object" || author === null;
  return entryNumber(entry) >= 0 && Number.isInteger(version) && isAuthor && isZxid(mzxid) && isZxid(rollbackOf);
}

export function headData(versions: readonly HistoryRecord[]): string {
  return JSON.stringify({ format: 1, versions });
}

/** Returns a function that generates entry names that sort after all existing ones. */
export function nextEntry(records: readonly HistoryRecord[], taken: readonly string[]): (offset: number) => string {
  const names = [...records.map(({ entry }) => entry), ...taken];
  const newest = names.reduce((highest, name) => Math.max(highest, entryNumber(name)), 0);
  return (offset) => entryName(newest + 1 + offset);
}

/** The name of the directory that holds the histories of its sibling znodes. It is not part of a configuration. */
export const historyName = ".history";

/** `/config/app` keeps its history in `/config/.history/app`. */
export function historyPathOf(path: string): string {
  return joinPath(joinPath(parentPath(path), historyName), nodeName(path));
}

/** Uses ten digits, so that names sort like numbers. */
function entryName(number: number): string {
  return String(number).padStart(10, "0");
}

function entryNumber(name: string): number {
  return /^\d{10}$/.test(name) ? Number(name) : -1;
}
