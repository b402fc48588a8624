import { type CachedNode, type Client, NoAuthError, NoNodeError } from "@quorate/core";
import { isWithin, joinPath, nodeName, parentPath, reportsPathOf, unknownStat } from "@quorate/core/internal";
import type { Item } from "../view.ts";
import { cachedData } from "./cached-data.ts";
import { Items } from "./items.ts";
import type { ZnodeTree } from "./layouts/layout.ts";

export interface ScanOptions {
  /** The scan stops after this many znodes, which take about 1 KB each. Default 100,000. */
  readonly maxNodes?: number | undefined;
  /** Descendants of the path that are not read, with their subtrees. */
  readonly exclude?: readonly string[] | undefined;
  /** Also reads the reports of the watchers of the path itself. */
  readonly withReports?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Scan {
  /** The items at and below the path, sorted by path. */
  readonly items: readonly Item[];
  /** The znodes that the client has no read permission for, sorted. Items below them are missing. */
  readonly unreadable: readonly string[];
  /** True if the scan stopped at `maxNodes`. Items are then missing or incomplete. */
  readonly truncated: boolean;
  /** The paths whose children were not all read, because the scan stopped. */
  readonly unfinished: readonly string[];
  /** The znodes, with the part of their data that the layouts need. */
  readonly tree: ScannedTree;
}

/** Enough concurrent requests to hide latency. Each response can hold 1 MB. */
const batchSize = 64;

/**
 * Reads a subtree once, without a watch, and recognizes the recipes in it. The result is not a snapshot: a znode that
 * is deleted during the scan is omitted.
 *
 * @throws NoNodeError if the path does not exist; NoAuthError if it is unreadable; the errors of any read
 */
export async function scanItems(client: Client, path: string, options: ScanOptions = {}): Promise<Scan> {
  const { maxNodes = 100_000, signal } = options;
  const excluded = new Set(["/zookeeper", ...(options.exclude ?? [])]);
  const tree = new ScannedTree();
  const unreadable: string[] = [];
  /** A stack, so that a truncated scan has read whole subtrees. */
  const listings: { readonly path: string; readonly names: string[] }[] = [];
  const read = async (at: string): Promise<void> => {
    try {
      const { data, stat } = await client.get(at, { signal });
      const names = stat.numChildren === 0 ? [] : await client.children(at, { signal });
      tree.add({ path: at, stat, data: cachedData({ path: at, data, stat }) });
      const wanted = names.filter((name) => !excluded.has(joinPath(at, name)));
      if (wanted.length > 0) listings.push({ path: at, names: wanted });
    } catch (error) {
      if (at === path || !(error instanceof NoNodeError || error instanceof NoAuthError)) throw error;
      if (error instanceof NoNodeError) return;
      unreadable.push(at);
      tree.add({ path: at, stat: unknownStat, data: null, unreadable: true });
    }
  };
  await read(path);
  // The reports on a configuration are outside its subtree.
  const reports = options.withReports === true && path !== "/" ? reportsPathOf(path) : undefined;
  if (reports !== undefined && ![...excluded].some((part) => isWithin(reports, part))) await read(reports);
  while (listings.length > 0 && tree.size < maxNodes) {
    const batch: string[] = [];
    const count = Math.min(batchSize, maxNodes - tree.size);
    for (let last = listings.at(-1); last !== undefined && batch.length < count; last = listings.at(-1)) {
      for (const name of last.names.splice(batch.length - count)) batch.push(joinPath(last.path, name));
      if (last.names.length === 0) listings.pop();
    }
    await Promise.all(batch.map(read));
  }
  const unfinished = listings.map((listing) => listing.path);
  const items = itemsIn(tree).filter((item) => isWithin(item.path, path));
  return { items, unreadable: unreadable.sort(), truncated: unfinished.length > 0, unfinished, tree };
}

function itemsIn(tree: ScannedTree): Item[] {
  const items = new Items(tree);
  for (const znode of tree.znodes()) items.found(znode);
  const found: Item[] = [];
  // No item is due at time 0, so each is computed once.
  while (items.isChanged) for (const { item } of items.refresh(0)) if (item !== undefined) found.push(item);
  return found.sort((a, b) => (a.path < b.path ? -1 : Number(a.path > b.path)));
}

class ScannedTree implements ZnodeTree {
  readonly #znodes = new Map<string, CachedNode>();
  readonly #children = new Map<string, string[]>();

  get size(): number {
    return this.#znodes.size;
  }

  add(znode: CachedNode): void {
    const { path } = znode;
    this.#znodes.set(path, znode);
    if (path === "/") return;
    const siblings = this.#children.get(parentPath(path)) ?? [];
    siblings.push(nodeName(path));
    this.#children.set(parentPath(path), siblings);
  }

  get(path: string): CachedNode | undefined {
    return this.#znodes.get(path);
  }

  children(path: string): readonly string[] {
    return this.#children.get(path) ?? [];
  }

  znodes(): Iterable<CachedNode> {
    return this.#znodes.values();
  }
}
