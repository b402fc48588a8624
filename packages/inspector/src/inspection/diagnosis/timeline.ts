import type { CachedNode } from "@quorate/core";
import { joinPath } from "@quorate/core/internal";
import type { ZnodeTree } from "../layouts/layout.ts";

const resolutionMs = 100;

/**
 * Dates deletions, for which the servers store only a zxid. A deletion is no older than any write with a smaller zxid,
 * and writes have times. The estimate is therefore too early, and more so in a tree with few writes.
 */
export class Timeline {
  /** In zxid order. */
  readonly #writes: readonly { readonly zxid: bigint; readonly ms: number }[];

  constructor(znodes: Iterable<CachedNode>) {
    const writes = new Map<number, { readonly zxid: bigint; readonly ms: number }>();
    const add = (zxid: bigint, ms: number): void => {
      const interval = Math.floor(ms / resolutionMs);
      if (zxid <= (writes.get(interval)?.zxid ?? zxid)) writes.set(interval, { zxid, ms });
    };
    for (const { stat } of znodes) {
      add(stat.czxid, Number(stat.ctime));
      add(stat.mzxid, Number(stat.mtime));
    }
    this.#writes = [...writes.values()].sort((a, b) => Number(a.zxid - b.zxid));
  }

  /** The time of the last change to a directory's children if that was a deletion, and otherwise 0. */
  lastDeletionMs(directory: string, tree: ZnodeTree): number {
    const stat = tree.get(directory)?.stat;
    if (stat === undefined || stat.pzxid <= stat.czxid) return 0;
    const isLater = (name: string): boolean => (tree.get(joinPath(directory, name))?.stat.czxid ?? 0n) >= stat.pzxid;
    return tree.children(directory).some(isLater) ? 0 : this.#timeOf(stat.pzxid);
  }

  #timeOf(zxid: bigint): number {
    let [low, high] = [0, this.#writes.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#writes[middle]?.zxid ?? zxid) <= zxid) low = middle + 1;
      else high = middle;
    }
    return this.#writes[low - 1]?.ms ?? 0;
  }
}
