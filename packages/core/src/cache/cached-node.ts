import type { Stat } from "@quorate/protocol";
import { joinPath, nodeName, parentPath } from "../znode/path.ts";

/**
 * A znode as last read. Treat `data` as read-only: all callers get the same bytes.
 *
 * The object's identity is not a version. A cache that reads an unchanged znode again replaces the object, without
 * reporting a change or increasing its `revision`. To detect a change, compare `stat.czxid` and `stat.mzxid`.
 */
export interface CachedNode {
  readonly path: string;
  /** Null if the znode has no data, or if the cache does not store data. */
  readonly data: Uint8Array | null;
  /**
   * The stat that was read with this data. The fields for children (`cversion`, `pzxid`, `numChildren`) and the ACL
   * (`aversion`) may be out of date, because a change to them alone does not update the cache.
   */
  readonly stat: Stat;
  /**
   * Set while this client has no read permission for the znode. `data` and `stat` are from the last successful read. If
   * there was none, `data` is null and every field of `stat` is -1.
   */
  readonly unreadable?: true | undefined;
}

/**
 * The cached states that the server has reported as overwritten. If such a state is the `node` of a removal, the znode
 * was deleted before its last data could be read.
 */
export const overwrittenNodes: WeakSet<CachedNode> = new WeakSet();

const unknown = -1n;

/** The stat of a znode that exists but was never readable. */
export const unknownStat: Stat = {
  czxid: unknown,
  mzxid: unknown,
  ctime: unknown,
  mtime: unknown,
  version: -1,
  cversion: -1,
  aversion: -1,
  ephemeralOwner: unknown,
  dataLength: -1,
  numChildren: -1,
  pzxid: unknown,
};

/**
 * Whether two reads returned the same state of a znode. Also compares the time, because an ensemble that replaces
 * another one can reuse its zxids.
 */
export function isSameState(one: Stat, other: Stat): boolean {
  return one.czxid === other.czxid && one.mzxid === other.mzxid && one.mtime === other.mtime;
}

/**
 * A change to a cache. `updated` also covers a znode that was deleted and recreated between two reads (it has a
 * different `czxid`), and one that became unreadable or readable again. For `removed`, `node` is the last known state.
 */
export type CacheChange =
  | { readonly type: "added"; readonly path: string; readonly node: CachedNode }
  | { readonly type: "updated"; readonly path: string; readonly node: CachedNode; readonly before: CachedNode }
  | { readonly type: "removed"; readonly path: string; readonly node: CachedNode };

/** The cached znode before the change. */
function stateBefore(change: CacheChange): CachedNode | undefined {
  if (change.type === "added") return undefined;
  return change.type === "updated" ? change.before : change.node;
}

function netChange(first: CacheChange, last: CacheChange): CacheChange | undefined {
  const before = stateBefore(first);
  const { path, node } = last;
  if (last.type === "removed") return before === undefined ? undefined : last;
  return before === undefined ? { type: "added", path, node } : { type: "updated", path, node, before };
}

/**
 * Merges changes into at most one per path, from the state before the first change to the state after the last. A
 * removal takes the position of the last change, and any other change that of the first. So parents are still added
 * before their children and removed after them.
 */
export function coalesce(changes: readonly CacheChange[]): CacheChange[] {
  const spans = new Map<string, { readonly first: number; last: number }>();
  changes.forEach(({ path }, index) => {
    const span = spans.get(path);
    if (span === undefined) spans.set(path, { first: index, last: index });
    else span.last = index;
  });
  const placed: (CacheChange | undefined)[] = [];
  for (const { first, last } of spans.values()) {
    const change = netChange(changes[first] as CacheChange, changes[last] as CacheChange);
    placed[change?.type === "removed" ? last : first] = change;
  }
  return placed.filter((change) => change !== undefined);
}

/** The nodes of a cache by path. Reports each change as it is made. */
export class NodeStore {
  readonly #nodes = new Map<string, CachedNode>();
  /** Names of the stored children of each path that has any. */
  readonly #names = new Map<string, Set<string>>();
  /** Paths of the stored znodes that are unreadable. */
  readonly #unreadable = new Set<string>();
  readonly #onChange: (change: CacheChange) => void;

  constructor(onChange: (change: CacheChange) => void) {
    this.#onChange = onChange;
  }

  get size(): number {
    return this.#nodes.size;
  }

  get unreadable(): ReadonlySet<string> {
    return this.#unreadable;
  }

  has(path: string): boolean {
    return this.#nodes.has(path);
  }

  get(path: string): CachedNode | undefined {
    return this.#nodes.get(path);
  }

  paths(): IterableIterator<string> {
    return this.#nodes.keys();
  }

  entries(): IterableIterator<[string, CachedNode]> {
    return this.#nodes.entries();
  }

  names(path: string): readonly string[] {
    return [...(this.#names.get(path) ?? [])];
  }

  countNames(path: string): number {
    return this.#names.get(path)?.size ?? 0;
  }

  /** @param mayBeOlder whether the node replaces the stored one even if it is older */
  put(node: CachedNode, mayBeOlder: boolean = false): void {
    const { path, stat } = node;
    const before = this.#nodes.get(path);
    if (before === undefined) {
      this.#set(node);
      this.#indexName(path);
      return this.#onChange({ type: "added", path, node });
    }
    const isOlder = stat.czxid === before.stat.czxid ? stat.mzxid < before.stat.mzxid : stat.czxid < before.stat.czxid;
    if (isOlder && !mayBeOlder) return;
    this.#set(node);
    const isSame = isSameState(stat, before.stat) && node.unreadable === before.unreadable;
    if (!isSame) this.#onChange({ type: "updated", path, node, before });
  }

  /** Marks an existing znode as unreadable, keeping its last known state. */
  markUnreadable(path: string): void {
    if (this.#unreadable.has(path)) return;
    const { data, stat } = this.#nodes.get(path) ?? { data: null, stat: unknownStat };
    this.put({ path, data, stat, unreadable: true });
  }

  /** Removes the znode and everything below it, deepest first. */
  remove(path: string): void {
    // A tree may be deeper than the call stack.
    const parentsFirst: string[] = [];
    for (const pending = [path]; pending.length > 0; ) {
      const next = pending.pop() as string;
      parentsFirst.push(next);
      for (const name of this.#names.get(next) ?? []) pending.push(joinPath(next, name));
    }
    for (const one of parentsFirst.toReversed()) this.#removeOne(one);
  }

  #removeOne(path: string): void {
    const node = this.#nodes.get(path);
    if (node === undefined) return;
    this.#nodes.delete(path);
    this.#unreadable.delete(path);
    this.#unindexName(path);
    this.#onChange({ type: "removed", path, node });
  }

  #set(node: CachedNode): void {
    this.#nodes.set(node.path, node);
    if (node.unreadable === true) this.#unreadable.add(node.path);
    else this.#unreadable.delete(node.path);
  }

  #indexName(path: string): void {
    if (path === "/") return;
    const parent = parentPath(path);
    const names = this.#names.get(parent);
    if (names === undefined) this.#names.set(parent, new Set([nodeName(path)]));
    else names.add(nodeName(path));
  }

  #unindexName(path: string): void {
    const parent = parentPath(path);
    const names = this.#names.get(parent);
    names?.delete(nodeName(path));
    if (names?.size === 0) this.#names.delete(parent);
  }
}

/** Selects the part of a znode's data that a cache stores. It must be deterministic and must not throw. */
export type KeptData = (znode: CachedNode) => Uint8Array | null;

/** The part of the tree that a cache keeps. */
export interface CacheScope {
  readonly root: string;
  /** Levels below the root: 0 is the root itself. */
  readonly minDepth: number;
  readonly maxDepth: number;
  /** Whether the cache stores all data, part of it, or only the stat. */
  readonly data: boolean | KeptData;
  /** Whether the cache also stores znodes that were never readable. */
  readonly unreadable: boolean;
  /** Where the watch is set. Default: the root. */
  readonly watchAt: string | undefined;
  /** While the store has more znodes than this, a deletion is applied without a read. Default: never. */
  readonly eagerDeletesAbove?: number;
}

/** Levels below the root. */
export function depthOf({ root }: CacheScope, path: string): number {
  return levels(path) - levels(root);
}

export function isStored(scope: CacheScope, path: string): boolean {
  const depth = depthOf(scope, path);
  return depth >= scope.minDepth && depth <= scope.maxDepth;
}

function levels(path: string): number {
  if (path === "/") return 0;
  let count = 0;
  for (let slash = 0; slash !== -1; slash = path.indexOf("/", slash + 1)) count++;
  return count;
}
