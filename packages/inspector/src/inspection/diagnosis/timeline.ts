import type { CachedNode } from "@quorate/core";
import { countRemovedItems } from "@quorate/sync";

const resolutionMs = 100;

/** The bounds of a time that is not stored. */
export interface TimeRange {
  readonly earliestMs: number;
  readonly latestMs: number;
}

interface DatedWrite {
  readonly zxid: bigint;
  readonly ms: number;
}

/** The number of children that a znode has lost. `cversion` counts creations and deletions, as an int32 that wraps. */
export function deletionsIn({ path, stat }: CachedNode): number {
  return path.endsWith("/items") ? countRemovedItems(stat) : (stat.cversion - stat.numChildren) >>> 1;
}

/**
 * Dates the deletions before one read of a tree. The servers store only a zxid for them, but writes have times: a
 * deletion happened between the writes with the next smaller and the next larger zxid.
 */
export class Timeline {
  /** The first and the last write of each interval, in zxid order. */
  readonly #writes: readonly DatedWrite[];
  /** The zxid of the last change to the children of each directory that has lost one. */
  readonly #directories = new Map<string, bigint>();
  readonly #creations = new Set<bigint>();

  constructor(znodes: Iterable<CachedNode>) {
    const [first, last] = [new Map<number, DatedWrite>(), new Map<number, DatedWrite>()];
    const add = (zxid: bigint, ms: number): void => {
      const interval = Math.floor(ms / resolutionMs);
      if (zxid <= (first.get(interval)?.zxid ?? zxid)) first.set(interval, { zxid, ms });
      if (zxid >= (last.get(interval)?.zxid ?? zxid)) last.set(interval, { zxid, ms });
    };
    const all = [...znodes].filter(({ unreadable }) => unreadable !== true);
    for (const znode of all) {
      const { path, stat } = znode;
      add(stat.czxid, Number(stat.ctime));
      add(stat.mzxid, Number(stat.mtime));
      if (deletionsIn(znode) > 0) this.#directories.set(path, stat.pzxid);
      // The last change was a retry, whose item may have moved again before it was read.
      if (stat.version !== 0 && stat.mzxid === stat.pzxid && path.endsWith("/items")) this.#creations.add(stat.pzxid);
    }
    const changes = new Set(this.#directories.values());
    for (const { stat } of all) if (changes.has(stat.czxid)) this.#creations.add(stat.czxid);
    this.#writes = [...first.values(), ...last.values()].sort((a, b) => Number(a.zxid - b.zxid));
  }

  /** When a directory last lost a child: 0 if it has lost none. `latestMs` is infinite if no later write is known. */
  lastDeletion(directory: string): TimeRange {
    const zxid = this.#directories.get(directory);
    if (zxid === undefined) return { earliestMs: 0, latestMs: 0 };
    let [low, high] = [0, this.#writes.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#writes[middle]?.zxid ?? zxid) < zxid) low = middle + 1;
      else high = middle;
    }
    return {
      // If the last change was a creation, the deletion can be of any age.
      earliestMs: this.#creations.has(zxid) ? 0 : (this.#writes[low - 1]?.ms ?? 0),
      latestMs: this.#writes[low]?.ms ?? Number.POSITIVE_INFINITY,
    };
  }
}
