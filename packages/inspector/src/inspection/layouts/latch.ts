import type { CachedNode } from "@quorate/core";
import { joinPath, parentPath } from "@quorate/core/internal";
import type { LatchItem } from "../../view.ts";
import type { Layout, ZnodeTree } from "./layout.ts";
import { decodeText, listParticipants, omittedCount, truncate } from "./participant.ts";

const token = /^[\da-f]{8}(-[\da-f]{4}){4}[\da-f]{8}$/;
/** The word is in the name of the znode or of its parent. */
const latchPath = /(?<![a-z])latch(es)?(?![a-z])[^/]*(\/[^/]+)?$/i;

/**
 * Count-down latches of `@quorate/sync`: a count in decimal digits, and a child with a UUID for each count-down.
 *
 * @param isInOtherLayout whether a znode belongs to another layout
 */
export function latchLayout(isInOtherLayout: (znode: CachedNode, tree: ZnodeTree) => boolean): Layout<LatchItem> {
  return {
    kind: "latch",

    itemPathsOf(znode) {
      if (znode.stat.ephemeralOwner !== 0n || znode.path === "/") return [];
      // The recipe counts every child, whatever its data.
      return countIn(znode) === undefined ? [parentPath(znode.path)] : [parentPath(znode.path), znode.path];
    },

    itemAt(path, tree, before) {
      const znode = tree.get(path);
      const count = znode && countIn(znode);
      if (znode === undefined || count === undefined || isInOtherLayout(znode, tree)) return undefined;
      const names = tree.children(path).toSorted();
      // `reset()` deletes the count-downs.
      const wasReset = names.length === 0 && before !== undefined && before.inferred !== true;
      const isCertain = wasReset || names.some((name) => isCountDown(tree.get(joinPath(path, name))));
      if (!isCertain && !(names.length === 0 && latchPath.test(path))) return undefined;
      return {
        item: {
          kind: "latch",
          path,
          count,
          remaining: Math.max(0, count - names.length),
          countedDown: listParticipants(names, truncate),
          ...omittedCount(names),
          ...(!isCertain && { inferred: true }),
        },
      };
    },
  };
}

function countIn({ data, stat }: CachedNode): number | undefined {
  if (stat.ephemeralOwner !== 0n || data === null || data.length > 5) return undefined;
  return /^([1-9]\d{0,3}|10000)$/.test(decodeText(data)) ? Number(decodeText(data)) : undefined;
}

function isCountDown(znode: CachedNode | undefined): boolean {
  return znode?.stat.ephemeralOwner === 0n && token.test(decodeText(znode.data));
}
