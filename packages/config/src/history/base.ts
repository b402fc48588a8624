import type { Acl, Znode } from "@quorate/core";
import { isSameWrite, unknownStat, type WriteOutcome } from "@quorate/core/internal";
import { type HistoryRecord, nextEntry } from "./records.ts";

export interface HistoryOptions {
  /** The znode that the history belongs to. */
  readonly path: string;
  /** The ACL for znodes that have to be created. */
  readonly acl: readonly Acl[] | undefined;
  /** The path of the head. The head's data is the index, and its children hold the versions' bytes. */
  readonly head: string;
  /** How many versions to keep, including the current one. */
  readonly keep: number | "stored";
}

/** The znode and its history, as they were read. */
export interface HistoryBase {
  /** Undefined if the znode does not exist. */
  readonly node: Znode | undefined;
  /** Undefined if there is no history yet. */
  readonly head: Znode | undefined;
  /** The records, oldest first. */
  readonly records: readonly HistoryRecord[];
  /** Whether an unrecorded value repeats the bytes of the newest record, if they were compared. */
  readonly nodeRepeats?: boolean | undefined;
  /** The limit in the index. */
  readonly keep: number | undefined;
  /** The names of the existing entries. */
  readonly entries: readonly string[];
  /** The ACL for new znodes. The server may have hidden its digests, which prevents only writes. */
  readonly acl: readonly Acl[] | undefined;
}

/** A version that was written without a history has no entry: its bytes are only in the znode. */
export type Version = HistoryRecord | Omit<HistoryRecord, "entry">;

/** Lists the versions, oldest first. If the znode exists, the last one is its current value. */
export function versionsOf({ node, head, records, nodeRepeats }: HistoryBase): Version[] {
  const versions: Version[] = [...records];
  const newest = records.at(-1);
  // The newest record's mzxid and time were unknown when it was written.
  if (head !== undefined && newest !== undefined && newest.mzxid === undefined) {
    versions[records.length - 1] = { ...newest, mzxid: String(head.stat.mzxid), time: Number(head.stat.mtime) };
  }
  // That record describes the current value only if one transaction wrote both.
  const isRecorded = newest !== undefined && head?.stat.mzxid === node?.stat.mzxid;
  return node === undefined || isRecorded ? versions : [...versions, { ...recordOf(node), repeats: nodeRepeats }];
}

/** The znode's current version, as its stat describes it. */
export function recordOf({ stat: { version, mzxid, mtime } }: Znode): Version {
  return { version, mzxid: String(mzxid), time: Number(mtime) };
}

/** The history identifies each write by its id, for as long as it keeps the version. */
export function outcomeOf(id: string, before: HistoryBase, current: HistoryBase): WriteOutcome {
  const own = versionsOf(current).find((record) => record.id === id);
  if (own !== undefined) {
    const { version, mzxid = 0, time = 0 } = own;
    return { kind: "written", stat: { ...unknownStat, version, mzxid: BigInt(mzxid), mtime: BigInt(time) } };
  }
  // If the history was deleted, the record of an applied write was deleted with it.
  if (before.head !== undefined && current.head?.stat.czxid !== before.head.stat.czxid) return { kind: "unknown" };
  if (isSameWrite(current.node?.stat, before.node?.stat)) return { kind: "not-applied" };
  // If a record of the same age is still there, an applied write would have its record too, unless that was dropped as
  // a duplicate. Another writer may keep fewer versions.
  const entryAt = nextEntry(before.records, before.entries);
  const ownEntry = entryAt(versionsOf(before).length - before.records.length);
  const [oldest] = current.records;
  const successor = current.records.find(({ entry }) => entry >= ownEntry);
  const mayBeDropped = successor !== undefined && successor.entry !== ownEntry;
  const isWhole = oldest !== undefined && oldest.entry <= entryAt(0) && !mayBeDropped;
  return { kind: isWhole ? "overtaken" : "unknown" };
}
