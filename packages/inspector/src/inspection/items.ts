import { isDeepStrictEqual } from "node:util";
import type { CacheChange, CachedNode } from "@quorate/core";
import { parentPath } from "@quorate/core/internal";
import type { Item, ItemKind } from "../view.ts";
import { configLayout } from "./layouts/config.ts";
import { layouts } from "./layouts/index.ts";
import type { Layout, LayoutResult, ZnodeTree } from "./layouts/layout.ts";
import { queueLayout } from "./layouts/queue.ts";

/** A path at which a layout has, had or may have an item. */
interface Site {
  readonly layout: Layout;
  readonly path: string;
}

/** An item that was added, changed or removed. */
export interface ItemChange {
  readonly item: Item | undefined;
  readonly before: Item | undefined;
}

/** ZooKeeper's own znodes do not belong to any recipe. */
const ownTree = /^\/zookeeper(?:\/|$)/;
/** The watchers' reports and their directories belong only to a configuration, whatever their names and data. */
const reportsTree = /\/\.history(?:$|\/[^/]+@instances(?:\/|$))/;
/** Znodes with longer paths are ignored, because an item repeats the path of each of its znodes. */
const maxPathLength = 1_000;
const maxRefreshMs = 50;

/**
 * The items that the layouts recognize in a tree. When a znode changes, only the items that contain it are recomputed,
 * whatever the size of the tree.
 */
export class Items {
  readonly #tree: ZnodeTree;
  readonly #items = new Map<string, Item>();
  /** The sites to recompute, by key. */
  readonly #changed = new Map<string, Site>();
  #processedCount = 0;
  /** Items that will change at a known time without any znode changing. */
  readonly #due = new Map<string, Site & { readonly atMs: number }>();

  readonly #onRecomputed: ((item: Item) => void) | undefined;

  /** @param onRecomputed called with each item whose znodes have changed, even if the item is the same or is gone */
  constructor(tree: ZnodeTree, onRecomputed?: (item: Item) => void) {
    this.#onRecomputed = onRecomputed;
    this.#tree = tree;
  }

  /** The earliest such time, in milliseconds since the epoch. */
  get nextMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { atMs } of this.#due.values()) nextMs = Math.min(nextMs, atMs);
    return nextMs;
  }

  /** Whether there are changes that `refresh()` has not processed yet. */
  get isChanged(): boolean {
    return this.#changed.size > 0;
  }

  /** Returns a function that tells whether `refresh()` has yet to process a change that is pending now. */
  trackPending(): () => boolean {
    // `refresh()` processes the changes in the order of their arrival.
    const end = this.#processedCount + this.#changed.size;
    return () => this.#processedCount < end;
  }

  at(kind: ItemKind, path: string): Item | undefined {
    return this.#items.get(keyOf(kind, path));
  }

  /** Marks the items that may contain this znode for recomputation. */
  found(znode: CachedNode): void {
    const { path } = znode;
    if (path.length > maxPathLength || ownTree.test(path)) return;
    for (const layout of reportsTree.test(path) ? [configLayout] : layouts) {
      for (const home of layout.itemPathsOf(znode)) this.#markChanged({ layout, path: home });
      if (this.#items.has(keyOf(layout.kind, path))) this.#markChanged({ layout, path });
    }
  }

  onChange(change: CacheChange): void {
    this.found(change.node);
    if (change.type === "updated") this.found(change.before);
    const path = parentPath(change.path);
    // A znode with an unknown name does not identify a queue, but is a problem of a known one.
    const queue = path.endsWith("/items") ? this.at("queue", parentPath(path)) : undefined;
    if (queue !== undefined) this.#markChanged({ layout: queueLayout, path: queue.path });
    if (change.type !== "added") return;
    // A directory that was recognized while it was empty may turn out to be something else.
    for (const layout of layouts) if (this.#items.has(keyOf(layout.kind, path))) this.#markChanged({ layout, path });
  }

  /**
   * Recomputes the items that have changed since the last call. Stops after 50 ms and leaves the rest for the next
   * call, because any client can write data that is slow to parse.
   */
  refresh(nowMs: number): readonly ItemChange[] {
    for (const site of this.#due.values()) if (site.atMs <= nowMs) this.#markChanged(site);
    const changes: ItemChange[] = [];
    const startedAt = performance.now();
    for (const [key, site] of this.#changed) {
      this.#changed.delete(key);
      this.#processedCount++;
      const change = this.#recompute(key, site);
      if (change !== undefined) changes.push(change);
      if (performance.now() - startedAt > maxRefreshMs) break;
    }
    return changes;
  }

  #markChanged(site: Site): void {
    this.#changed.set(keyOf(site.layout.kind, site.path), site);
  }

  /** One znode with unexpected data must not end the whole inspection. */
  #evaluate(layout: Layout, path: string, before: Item | undefined): LayoutResult | undefined {
    try {
      return layout.itemAt(path, this.#tree, before);
    } catch {
      return undefined;
    }
  }

  #recompute(key: string, { layout, path }: Site): ItemChange | undefined {
    const before = this.#items.get(key);
    const { item, untilMs = Number.POSITIVE_INFINITY } = this.#evaluate(layout, path, before) ?? {};
    if (untilMs === Number.POSITIVE_INFINITY) this.#due.delete(key);
    else this.#due.set(key, { layout, path, atMs: untilMs });
    const known = item ?? before;
    if (known !== undefined) this.#onRecomputed?.(known);
    if (isDeepStrictEqual(item, before)) return undefined;
    if (item === undefined) this.#items.delete(key);
    else this.#items.set(key, item);
    return { item, before };
  }
}

export function keyOf(kind: ItemKind, path: string): string {
  return `${kind} ${path}`;
}
