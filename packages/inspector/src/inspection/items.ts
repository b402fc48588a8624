import { isDeepStrictEqual } from "node:util";
import type { CacheChange, CachedNode } from "@quorate/core";
import type { Item, ItemKind } from "../view.ts";
import { layouts } from "./layouts/index.ts";
import type { Layout, Sighting, ZnodeTree } from "./layouts/layout.ts";

/** A place where a layout has, had or may have an item. */
interface Site {
  readonly layout: Layout;
  readonly path: string;
}

/** An item that has changed, or that is gone. */
export interface ItemChange {
  readonly item: Item | undefined;
  readonly before: Item | undefined;
}

/** ZooKeeper's own znodes are no recipe's. */
const ownTree = /^\/zookeeper(?:\/|$)/;
/** Znodes with longer paths are in no item: an item repeats the paths of its znodes. */
const maxPathLength = 1_000;
const maxLookMs = 50;

/**
 * The items that the layouts see in a tree. A change of a znode costs a new look at the items that this znode belongs to, however large the tree is.
 */
export class Items {
  readonly #tree: ZnodeTree;
  readonly #items = new Map<string, Item>();
  /** The sites to look at again, by key. */
  readonly #changed = new Map<string, Site>();
  /** Items that change by themselves at some time. */
  readonly #due = new Map<string, Site & { readonly atMs: number }>();

  constructor(tree: ZnodeTree) {
    this.#tree = tree;
  }

  /** The next time at which an item changes by itself, milliseconds since 1970. */
  get nextMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { atMs } of this.#due.values()) nextMs = Math.min(nextMs, atMs);
    return nextMs;
  }

  /** Whether anything has changed that `refresh()` has not looked at. */
  get isChanged(): boolean {
    return this.#changed.size > 0;
  }

  at(kind: ItemKind, path: string): Item | undefined {
    return this.#items.get(keyOf(kind, path));
  }

  /** Notes the places where this znode may be part of an item. */
  found(znode: CachedNode): void {
    const { path } = znode;
    if (path.length > maxPathLength || ownTree.test(path)) return;
    for (const layout of layouts) {
      for (const home of layout.homesOf(znode)) this.#note({ layout, path: home });
      if (this.#items.has(keyOf(layout.kind, path))) this.#note({ layout, path });
    }
  }

  changed(change: CacheChange): void {
    this.found(change.node);
    if (change.type === "updated") this.found(change.before);
  }

  /**
   * Looks at what has changed since the last call. Leaves the rest for the next call after 50 ms, because anybody can write data that takes long to
   * understand.
   */
  refresh(nowMs: number): readonly ItemChange[] {
    for (const site of this.#due.values()) if (site.atMs <= nowMs) this.#note(site);
    const changes: ItemChange[] = [];
    const startedAt = performance.now();
    for (const [key, site] of this.#changed) {
      this.#changed.delete(key);
      const change = this.#look(key, site);
      if (change !== undefined) changes.push(change);
      if (performance.now() - startedAt > maxLookMs) break;
    }
    return changes;
  }

  #note(site: Site): void {
    this.#changed.set(keyOf(site.layout.kind, site.path), site);
  }

  /** One znode with unexpected data must not end the whole inspection. */
  #sighting(layout: Layout, path: string, before: Item | undefined): Sighting | undefined {
    try {
      return layout.itemAt(path, this.#tree, before);
    } catch {
      return undefined;
    }
  }

  #look(key: string, { layout, path }: Site): ItemChange | undefined {
    const before = this.#items.get(key);
    const { item, untilMs = Number.POSITIVE_INFINITY } = this.#sighting(layout, path, before) ?? {};
    if (untilMs === Number.POSITIVE_INFINITY) this.#due.delete(key);
    else this.#due.set(key, { layout, path, atMs: untilMs });
    if (isDeepStrictEqual(item, before)) return undefined;
    if (item === undefined) this.#items.delete(key);
    else this.#items.set(key, item);
    return { item, before };
  }
}

export function keyOf(kind: ItemKind, path: string): string {
  return `${kind} ${path}`;
}
