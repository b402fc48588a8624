import { isUtf8 } from "node:buffer";
import type { CachedNode } from "@quorate/core";
import { parentPath } from "@quorate/core/internal";
import type { CounterItem } from "../../view.ts";
import type { Layout, ZnodeTree } from "./layout.ts";

/** The word is in the name of the znode or of its parent. */
const counterPath = /(?<![a-z])counters?(?![a-z])[^/]*(\/[^/]+)?$/i;

/**
 * Counters of `@quorate/sync` and Apache Curator: 4 or 8 bytes that are not text. Decimal digits are too common, so
 * they count only if the path suggests a counter.
 *
 * @param isInOtherLayout whether a znode belongs to another layout
 */
export function counterLayout(isInOtherLayout: (znode: CachedNode, tree: ZnodeTree) => boolean): Layout<CounterItem> {
  return {
    kind: "counter",

    itemPathsOf(znode) {
      const { path } = znode;
      // A child shows that the digits in its parent are not a counter.
      const parents = path !== "/" && counterPath.test(parentPath(path)) ? [parentPath(path)] : [];
      return numberIn(znode) === undefined ? parents : [path, ...parents];
    },

    itemAt(path, tree) {
      const znode = tree.get(path);
      const number = znode && numberIn(znode);
      if (znode === undefined || number === undefined || isInOtherLayout(znode, tree)) return undefined;
      if (number.layout === "text" && tree.children(path).length > 0) return undefined;
      return { item: { kind: "counter", path, ...number, changedMs: Number(znode.stat.mtime) } };
    },
  };
}

function numberIn({ path, data, stat, unreadable }: CachedNode): Pick<CounterItem, "value" | "layout"> | undefined {
  if (stat.ephemeralOwner !== 0n || unreadable === true || data === null || data.length > 20) return undefined;
  const bytes = Buffer.from(data);
  const text = bytes.toString();
  if (isUtf8(bytes) && !/[^\P{Cc}\t\n\r]/u.test(text)) {
    return /^-?\d+$/.test(text) && counterPath.test(path) ? { value: text, layout: "text" } : undefined;
  }
  if (bytes.length === 8) return { value: String(bytes.readBigInt64BE()), layout: "int64" };
  return bytes.length === 4 ? { value: String(bytes.readInt32BE()), layout: "int32" } : undefined;
}
