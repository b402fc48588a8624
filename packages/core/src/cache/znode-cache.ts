import {
  checkedFlag,
  checkOptions,
  defineCallOptions,
  describeValue,
  type OptionNames,
  signalOptionNames,
} from "../arguments/arguments.ts";
import { onAbort } from "../async/abort.ts";
import { withDeadlineSignal } from "../async/deadline.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { EventQueue } from "../watch/subscription.ts";
import { CacheFeed } from "./cache-feed.ts";
import type { CacheReader } from "./cache-reader.ts";
import {
  type CacheChange,
  type CachedNode,
  type CacheScope,
  coalesce,
  type KeptData,
  NodeStore,
} from "./cached-node.ts";

export interface CacheSettings {
  /** Whether the cache keeps the data, a part of it, or the stat alone. */
  readonly data: boolean | KeptData;
  /** Whether the cache also holds znodes that it never could read. */
  readonly unreadable: boolean;
  /** The path of the watch. Default the root. */
  readonly watchAt: string | undefined;
  readonly signal: AbortSignal | undefined;
}

/**
 * A copy of znodes in memory. A watch keeps it equal to the server: over reconnects and new sessions, and when the root is deleted and comes back.
 * Reading it takes no round trip.
 *
 * The cache leaves out znodes that the client may not read. A held znode that becomes unreadable stays as it was last read, marked `unreadable`,
 * until it is deleted or may be read again.
 */
abstract class ZnodeCache implements AsyncDisposable {
  /** The root. */
  readonly path: string;
  readonly #store: NodeStore;
  readonly #feed: CacheFeed;
  readonly #streams = new Set<ChangeStream>();
  #revision = 0;
  #end: { readonly error: Error | undefined } | undefined;

  protected constructor(reader: CacheReader, scope: Omit<CacheScope, keyof CacheSettings>, settings: CacheSettings) {
    const { signal, ...what } = settings;
    this.path = scope.root;
    this.#store = new NodeStore((change) => this.#changed(change));
    this.#feed = new CacheFeed(reader, { ...scope, ...what }, this.#store, signal);
    void this.#feed.ended.then((error) => this.#ended(error));
  }

  /** Resolves with the first full view. */
  get loaded(): Promise<void> {
    return this.#feed.loaded;
  }

  /** Resolves when the cache has ended: with the server's refusal, or with undefined if it was closed. Never rejects. */
  get ended(): Promise<Error | undefined> {
    return this.#feed.ended;
  }

  /** Number of znodes held. */
  get size(): number {
    return this.#store.size;
  }

  /**
   * Whether the cache may be out of date by more than the changes that are on their way: while no server is connected, until everything was compared
   * after that, while a held znode may not be read any more, and for good after the end. A cache opened with `unreadable: true` marks each such znode
   * instead, and is out of date only while its root may not be listed.
   */
  get stale(): boolean {
    return this.#feed.isStale;
  }

  /** Paths of the existing znodes that are known to be unreadable: those that the cache holds and those that it leaves out. */
  get unreadable(): readonly string[] {
    return this.#feed.unreadable;
  }

  /** Grows with every change: a value derived from the cache stays valid while this number stays the same. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Whether the cache has heard of a change that it does not hold yet. While nothing is pending, the cache holds the state of one moment: all or
   * nothing of each transaction.
   */
  get pending(): boolean {
    return this.#feed.isPending;
  }

  /** Resolves when nothing is pending: at once or, while no server is connected, after one was. Also resolves when the cache ends. Never rejects. */
  settled(): Promise<void> {
    return this.#feed.settled();
  }

  /** Undefined if there is no such znode, or if it is not part of this cache. */
  get(path: string): CachedNode | undefined {
    return this.#store.get(path);
  }

  /** Names of the children held, in no particular order. */
  children(path: string): readonly string[] {
    return this.#store.names(path);
  }

  /** The path and znode of each entry, parents before their children. */
  entries(): IterableIterator<[string, CachedNode]> {
    return this.#store.entries();
  }

  /**
   * The changes from the moment of this call on. If more than 1024 wait for the reader, they are merged to one for each path, with the newest state.
   * Finishes when the cache ends; throws if the server refused to go on.
   */
  changes(options: ChangesOptions = {}): AsyncIterableIterator<CacheChange, undefined> {
    checkOptions(options, signalOptionNames, { op: "changes", path: this.path });
    const { signal } = options;
    const stream = new ChangeStream(signal, (left) => this.#streams.delete(left));
    if (this.#end !== undefined) stream.end(this.#end.error);
    else if (signal?.aborted !== true) this.#streams.add(stream);
    return stream;
  }

  /** The cache's content stays readable afterwards. Idempotent. */
  async close(): Promise<void> {
    await this.#feed.close();
    await this.#feed.ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #changed(change: CacheChange): void {
    this.#revision++;
    for (const stream of this.#streams) stream.push(change);
  }

  #ended(error: Error | undefined): void {
    this.#end = { error };
    for (const stream of [...this.#streams]) stream.end(error);
  }
}

export interface ChangesOptions {
  /** Finishes the iteration. */
  readonly signal?: AbortSignal | undefined;
}

/** The most changes that wait for a reader one by one; more are merged to one for each path. */
const limit = 1024;

/** One reader's changes. */
class ChangeStream implements AsyncIterableIterator<CacheChange, undefined> {
  readonly #queue = new EventQueue<CacheChange>({ limit, compact: coalesce });
  readonly #unfollow: () => void;
  readonly #left: (stream: ChangeStream) => void;

  constructor(signal: AbortSignal | undefined, left: (stream: ChangeStream) => void) {
    this.#left = left;
    if (signal?.aborted === true) this.#queue.end();
    this.#unfollow = onAbort(signal, () => this.end(undefined));
  }

  push(change: CacheChange): void {
    this.#queue.push(change);
  }

  /** The reader gets the waiting changes before the end or the error. */
  end(error: Error | undefined): void {
    this.#unfollow();
    if (error === undefined) this.#queue.end();
    else this.#queue.fail(error);
    this.#left(this);
  }

  next(): Promise<IteratorResult<CacheChange, undefined>> {
    return this.#queue.next();
  }

  return(): Promise<IteratorResult<CacheChange, undefined>> {
    this.end(undefined);
    return Promise.resolve({ done: true, value: undefined });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

export type CacheMode = "node" | "children" | "tree";

export interface CacheOptions {
  /** Default `"tree"`. */
  readonly mode?: CacheMode | undefined;
  /**
   * Default true. False keeps the stats alone: `data` is null everywhere. A function gets each znode that is read, and returns the part of its data
   * to keep, so that a cache of a large tree needs little memory. It should copy a part: a view of the data keeps all of it in memory.
   */
  readonly data?: boolean | KeptData | undefined;
  /**
   * Whether the cache includes znodes that the client may not read: it marks each as `unreadable` and reports when it appears and disappears. Default
   * false: the cache includes only those that it could read before.
   */
  readonly unreadable?: boolean | undefined;
  /** Levels below the root that are kept, for mode `"tree"`. Default: all. */
  readonly maxDepth?: number | undefined;
  /** The path itself, or a znode above it. One watch there serves this cache and others, as with `watch()`. Default the path itself. */
  readonly watchAt?: string | undefined;
  /** Ends the cache, also while it is being opened. */
  readonly signal?: AbortSignal | undefined;
  /** Time limit for the opening alone, milliseconds. Default: none. */
  readonly timeoutMs?: number | undefined;
}

const cacheOptions: OptionNames<CacheOptions> = defineCallOptions({
  mode: true,
  data: true,
  maxDepth: true,
  watchAt: true,
  unreadable: true,
  signal: true,
  timeoutMs: true,
});

/** The cache class of each mode. */
export interface CacheTypes {
  readonly node: NodeCache;
  readonly children: ChildrenCache;
  readonly tree: TreeCache;
}

/**
 * Resolves with the first full view. A missing root gives an empty cache that fills when the root appears. Waits while no server can be reached.
 *
 * @throws InvalidArgumentError, NoAuthError (the root may not be read), TimeoutError, AbortedError, ClosedError
 */
export function openCache<Mode extends CacheMode = "tree">(
  reader: CacheReader,
  path: string,
  options?: CacheOptions & { readonly mode?: Mode | undefined },
): Promise<CacheTypes[Mode]>;
export async function openCache(
  reader: CacheReader,
  path: string,
  options: CacheOptions = {},
): Promise<NodeCache | ChildrenCache | TreeCache> {
  checkOptions(options, cacheOptions, { op: "cache", path });
  return withDeadlineSignal(
    { signal: options.signal, timeoutMs: options.timeoutMs },
    { op: "cache", path },
    async (signal) => {
      const cache = makeCache(reader, path, options);
      const giveUp = (): void => void cache.close();
      signal.addEventListener("abort", giveUp, { once: true });
      try {
        await cache.loaded;
        return cache;
      } catch (error) {
        await cache.close();
        throw error;
      } finally {
        signal.removeEventListener("abort", giveUp);
      }
    },
  );
}

function makeCache(reader: CacheReader, path: string, options: CacheOptions): NodeCache | ChildrenCache | TreeCache {
  const { mode = "tree", maxDepth = Number.POSITIVE_INFINITY, watchAt, signal } = options;
  const { data: kept = true } = options;
  const data = typeof kept === "function" ? kept : checkedFlag("data", kept, { op: "cache", path });
  const unreadable = checkedFlag("unreadable", options.unreadable ?? false, { op: "cache", path });
  const settings = { data, unreadable, watchAt, signal };
  switch (mode) {
    case "node":
      return new NodeCache(reader, path, settings);
    case "children":
      return new ChildrenCache(reader, path, settings);
    case "tree":
      return new TreeCache(reader, path, { ...settings, maxDepth: checkedDepth(maxDepth, path) });
    default:
      throw refused("mode", mode, `"node", "children" or "tree"`, path);
  }
}

function checkedDepth(maxDepth: number, path: string): number {
  if (maxDepth === Number.POSITIVE_INFINITY || (Number.isInteger(maxDepth) && maxDepth >= 0)) return maxDepth;
  throw refused("maxDepth", maxDepth, "a whole number from 0 up", path);
}

function refused(option: string, value: unknown, wanted: string, path: string): InvalidArgumentError {
  return new InvalidArgumentError(`${option} ${describeValue(value)} is not ${wanted}`, { op: "cache", path });
}

/** One znode. Made by `client.cache(path, { mode: "node" })`. */
export class NodeCache extends ZnodeCache {
  constructor(reader: CacheReader, path: string, settings: CacheSettings) {
    super(reader, { root: path, minDepth: 0, maxDepth: 0 }, settings);
  }

  override get(path: string = this.path): CachedNode | undefined {
    return super.get(path);
  }
}

/**
 * The children of a znode, without that znode itself. Made by `client.cache(path, { mode: "children" })`. The server reports deeper changes as well:
 * they cost traffic, but no memory.
 */
export class ChildrenCache extends ZnodeCache {
  constructor(reader: CacheReader, path: string, settings: CacheSettings) {
    super(reader, { root: path, minDepth: 1, maxDepth: 1 }, settings);
  }

  override children(path: string = this.path): readonly string[] {
    return super.children(path);
  }
}

/** A znode and everything below it, down to `maxDepth` levels. Made by `client.cache(path)`. */
export class TreeCache extends ZnodeCache {
  constructor(reader: CacheReader, path: string, settings: CacheSettings & { readonly maxDepth: number }) {
    super(reader, { root: path, minDepth: 0, maxDepth: settings.maxDepth }, settings);
  }

  override children(path: string = this.path): readonly string[] {
    return super.children(path);
  }
}
