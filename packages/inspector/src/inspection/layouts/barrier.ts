import type { CachedNode } from "@quorate/core";
import { barrierMarker } from "@quorate/core/internal";
import type { BarrierItem } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { decodeText } from "./participant.ts";

/** Barriers of `@quorate/sync`. Those of Curator, kazoo and earlier releases look like any other znode. */
export const barrierLayout: Layout<BarrierItem> = {
  kind: "barrier",

  itemPathsOf: (znode) => (isBarrier(znode) ? [znode.path] : []),

  itemAt(path, tree) {
    const znode = tree.get(path);
    if (znode === undefined || !isBarrier(znode)) return undefined;
    return { item: { kind: "barrier", path, sinceMs: Number(znode.stat.ctime) } };
  },
};

function isBarrier({ data, stat }: CachedNode): boolean {
  return stat.ephemeralOwner === 0n && data?.length === barrierMarker.length && decodeText(data) === barrierMarker;
}
