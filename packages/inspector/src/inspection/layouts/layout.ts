import type { CachedNode } from "@quorate/core";
import type { Item } from "../../view.ts";

/** Znodes by path, as in a `TreeCache`. */
export interface ZnodeTree {
  /** The root, if it can be missing. */
  readonly path?: string;
  get(path: string): CachedNode | undefined;
  /** The names of the children, in no particular order. */
  children(path: string): readonly string[];
}

/** Describes how a recipe stores its state in znodes. */
export interface Layout<Kind extends Item = Item> {
  readonly kind: Kind["kind"];
  /**
   * The paths of the items that may contain this znode, judging by the znode alone. Empty if the recipe never creates
   * such a znode.
   */
  itemPathsOf(znode: CachedNode): readonly string[];
  /**
   * The item at a path, or undefined if there is none. Reads only the znodes that belong to the item.
   *
   * @param before the previous state of the item
   */
  itemAt(path: string, tree: ZnodeTree, before: Kind | undefined): LayoutResult<Kind> | undefined;
}

export interface LayoutResult<Kind extends Item = Item> {
  readonly item: Kind;
  /** When the item will change without any znode changing, in milliseconds since the epoch. */
  readonly untilMs?: number | undefined;
}
