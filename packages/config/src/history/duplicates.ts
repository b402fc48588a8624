import { type HistoryBase, type Version, versionsOf } from "./base.ts";
import { entryCount, type HistoryRecord } from "./records.ts";

/** Compares each version with its predecessor, unless a writer has already recorded the result. */
export async function withRepeats(
  base: HistoryBase,
  bytesOf: (version: Version) => Promise<Uint8Array | null | undefined>,
): Promise<HistoryBase> {
  const repeats: (boolean | undefined)[] = [];
  let previous: Version | undefined;
  let previousBytes: Uint8Array | null | undefined;
  for (const version of versionsOf(base)) {
    if (previous === undefined || version.repeats !== undefined) {
      repeats.push(version.repeats);
      previousBytes = undefined;
    } else {
      const [before, bytes] = await Promise.all([previousBytes ?? bytesOf(previous), bytesOf(version)]);
      repeats.push(before instanceof Uint8Array && bytes instanceof Uint8Array && Buffer.compare(before, bytes) === 0);
      previousBytes = bytes;
    }
    previous = version;
  }
  const records = base.records.map((record, index) => ({ ...record, repeats: repeats[index] }));
  return { ...base, records, nodeRepeats: repeats[records.length] };
}

/**
 * Reduces the records to `count` entries. It drops the entries whose bytes equal their successor's first, and only then
 * the oldest. The record of a dropped duplicate shares its successor's entry, so that a rollback still finds it. It
 * stays while it is among the last `count` records, or is the first one with those bytes.
 */
export function trimmed(records: readonly HistoryRecord[], count: number): HistoryRecord[] {
  const groups: HistoryRecord[][] = [];
  let excess = entryCount(records) - count;
  for (const record of records) {
    const group = groups.at(-1);
    if (group?.at(-1)?.entry === record.entry) group.push(record);
    else if (group !== undefined && excess > 0 && record.repeats === true) {
      group.push(record);
      excess--;
    } else groups.push([record]);
  }
  const recent = new Set(records.slice(-count));
  return groups.slice(-count).flatMap((group) => {
    const last = group.at(-1);
    return group
      .filter((record) => record === group[0] || record === last || recent.has(record))
      .map((record) => ({ ...record, entry: (last ?? record).entry }));
  });
}

/** The versions of each entry, oldest first. The last one is listed, and the others are its dropped duplicates. */
export function byEntry(versions: readonly Version[]): { record: Version; duplicates: Version[] }[] {
  const groups = new Map<string | undefined, { record: Version; duplicates: Version[] }>();
  for (const record of versions) {
    const entry = "entry" in record ? record.entry : undefined;
    const group = groups.get(entry);
    groups.set(entry, { record, duplicates: group === undefined ? [] : [...group.duplicates, group.record] });
  }
  return [...groups.values()];
}
