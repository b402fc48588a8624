import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  type CachedNode,
  type Client,
  InvalidArgumentError,
  type Logger,
  type NodeCache,
  type TreeCache,
} from "@quorate/core";
import {
  assertDepth,
  type Codec,
  checkClient,
  checkedSchema,
  checkOptions,
  DecodedSize,
  type DecodeResult,
  Format,
  isPlainObject,
  LimitError,
  nodeName,
  parentPath,
  signalOptionNames,
  sizes,
  slotBytes,
  stoppable,
  type ValueIssue,
} from "@quorate/core/internal";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { type CodecName, loadCodec } from "./codecs.ts";
import { checkedOpening, type OpenOptions, treeOptions } from "./config-watcher.ts";
import type { ConfigSnapshotError } from "./errors.ts";
import { historyName } from "./history.ts";
import {
  type ConfigEvents,
  type ConfigState,
  type InvalidConfig,
  Listeners,
  LiveConfig,
  type Origin,
  type Published,
  wasRead,
} from "./live-config.ts";
import type { SnapshotNode } from "./snapshot.ts";
import { copyOf, dateOf } from "./values.ts";

export interface TreeOptions extends OpenOptions<CodecName | Codec> {
  /** Any Standard Schema, for the whole value. Default: any object is valid. */
  readonly schema?: StandardSchemaV1 | undefined;
  /** The lowest layer, below the znodes. Without it, opening waits until one of the roots exists. */
  readonly default?: object | undefined;
}

/** One version of a tree. */
export interface TreeVersion<Value> extends TreeOrigin {
  readonly value: Value;
  /** The differences from the version that this reader or listener got before; empty for the first. */
  readonly changes: readonly TreeChange[];
}

/** A subtree's value without a schema. */
export type TreeValue = Readonly<Record<string, unknown>>;

type Version<Value> = Published<Value, TreeOrigin>;

/**
 * A subtree as one nested, validated object that follows the server. Several subtrees form layers, each over the one before. A znode with
 * children is an object of them, any other is its data. Changes of one transaction appear together, in all layers. A state that cannot be
 * decoded or does not fit the schema never reaches the application: the last good value stays as a whole, and `invalid` describes the bad one.
 */
export class ConfigTree<Value = TreeValue> implements AsyncDisposable {
  /** The roots, from the lowest layer to the highest. */
  readonly paths: readonly string[];
  readonly #live: LiveConfig<Value, TreeOrigin>;
  readonly #events: Listeners<ConfigEvents<TreeVersion<Value>>>;

  private constructor(paths: readonly string[], live: LiveConfig<Value, TreeOrigin>, logger: Logger) {
    this.paths = paths;
    this.#events = new Listeners(logger);
    this.#live = live;
    let before = live.version;
    live.events.on("change", (version) => {
      const changed = versionAfter(before, version);
      before = version;
      if (changed !== undefined) this.#events.emit("change", changed);
    });
    for (const type of ["invalid", "missing", "unreadable", "snapshotError", "failed"] as const) {
      live.events.on(type, (event) => this.#events.emit(type, event as never));
    }
  }

  /**
   * Resolves with the first value. While ZooKeeper is away, the snapshot file provides it.
   *
   * @param path one root, or several from the lowest layer to the highest: global, service, instance. A missing one adds nothing.
   * @throws as `ConfigWatcher.open()`
   */
  static open<Schema extends StandardSchemaV1>(
    client: Client,
    path: string | readonly string[],
    options: TreeOptions & { readonly schema: Schema },
  ): Promise<ConfigTree<StandardSchemaV1.InferOutput<Schema>>>;
  static open(client: Client, path: string | readonly string[], options?: TreeOptions): Promise<ConfigTree>;
  static async open(client: Client, path: string | readonly string[], options: TreeOptions = {}): Promise<ConfigTree> {
    checkClient(client, { op: "open" });
    const paths = typeof path === "string" ? [path] : [...path];
    const [first] = paths;
    if (first === undefined) throw new InvalidArgumentError("there is no path", { op: "open" });
    const context = { op: "open", path: first };
    checkOptions(options, treeOptions, context);
    const openings = paths.map((one) => checkedOpening(one, options));
    const schema = checkedSchema(options.schema, context) as StandardSchemaV1<unknown, TreeValue> | undefined;
    if (options.default !== undefined && (typeof options.default !== "object" || options.default === null)) {
      throw new InvalidArgumentError("default is no object", context);
    }
    const format = new Format<TreeValue>(await loadCodec(options.codec ?? "json", context), schema);
    const source = new TreeSource<TreeValue>(paths, format, options.default, schema !== undefined);
    const live: LiveConfig<TreeValue, TreeOrigin> = new LiveConfig<TreeValue, TreeOrigin>({
      client,
      binding: { kind: "tree", paths, codec: format.codec.name },
      snapshotFile: options.snapshotFile,
      openCaches: (signal) => openAll(client, paths, signal),
      needsSettled: true,
      state: () => source.stateOf(live.caches),
      fromSnapshot: ({ nodes }, ageMs) => source.fromSnapshot(nodes, ageMs),
      standIn: undefined,
    });
    const { signal, timeoutMs } = options;
    await live.open({ signal, timeoutMs }, openings[0]?.snapshotAfterMs ?? 0);
    return new ConfigTree(paths, live, client.logger);
  }

  /** The newest good value. It cannot be changed, and it remains after `close()`. */
  get value(): Value {
    return this.#live.version.value;
  }

  /** The newest good value and its origin. */
  get version(): Omit<TreeVersion<Value>, "changes"> {
    return this.#live.version;
  }

  /** The server's state, while that is invalid. */
  get invalid(): InvalidConfig | undefined {
    return this.#live.invalid;
  }

  /** Whether none of the roots exists, as far as is known. */
  get missing(): boolean {
    return this.#live.isMissing;
  }

  /**
   * Paths of the znodes that exist but may not be read. Data that was read before, or is in the snapshot, stays, and is stale. The value
   * contains nothing of the others.
   */
  get unreadable(): readonly string[] {
    return this.#live.unreadable;
  }

  /** As in `ConfigWatcher`. */
  get stale(): boolean {
    return this.#live.isStale;
  }

  /** The time since the value was last known to be the newest, milliseconds; 0 while it is not stale. */
  get ageMs(): number {
    return this.#live.ageMs;
  }

  /** The reason of the last failure to use or write the snapshot file. */
  get snapshotError(): ConfigSnapshotError | undefined {
    return this.#live.snapshotError;
  }

  /**
   * Gives the version now and each newer one that differs from the last one read. A slow reader gets the newest, with all changes since.
   * Finishes when `signal` aborts, at `close()` and when the client is closed; throws if the servers refused to go on.
   */
  watch(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<TreeVersion<Value>, void, undefined> {
    checkOptions(options, signalOptionNames, { op: "watch" });
    return stoppable(options.signal, (signal) => this.#versions(signal));
  }

  /** @returns a function that removes the listener, as `off()` does */
  on<Type extends keyof ConfigEvents<TreeVersion<Value>>>(
    type: Type,
    listener: (event: ConfigEvents<TreeVersion<Value>>[Type]) => void,
  ): () => void {
    return this.#events.on(type, listener);
  }

  off<Type extends keyof ConfigEvents<TreeVersion<Value>>>(
    type: Type,
    listener: (event: ConfigEvents<TreeVersion<Value>>[Type]) => void,
  ): void {
    this.#events.off(type, listener);
  }

  /** Stops following. Finishes writing the snapshot first. Idempotent; never rejects. */
  close(): Promise<void> {
    return this.#live.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async *#versions(signal: AbortSignal): AsyncGenerator<TreeVersion<Value>, void, undefined> {
    let before: Version<Value> | undefined;
    for await (const version of this.#live.watch(signal)) {
      const changed = before === undefined ? { ...version, changes: [] } : versionAfter(before, version);
      if (changed === undefined) continue;
      before = version;
      yield changed;
    }
  }
}

/** Undefined if neither the value nor its staleness differs, such as when a higher layer hides the change. */
function versionAfter<Value>(before: Version<Value>, version: Version<Value>): TreeVersion<Value> | undefined {
  const changes = sharedChanges(before, version);
  return changes.length === 0 && before.stale === version.stale ? undefined : { ...version, changes: [...changes] };
}

/** By the earlier version, so that the changes go when all readers have moved on. */
const knownChanges = new WeakMap<object, WeakMap<object, readonly TreeChange[]>>();

/** Compares two versions once for all readers. */
function sharedChanges<Value>(before: Version<Value>, version: Version<Value>): readonly TreeChange[] {
  const known = knownChanges.get(before) ?? new WeakMap<object, readonly TreeChange[]>();
  const changes = known.get(version) ?? changesBetween(before.value, version.value);
  // A getter gives each reader its own copy of a value that cannot be frozen.
  const isFrozen = [before, version].every((one) => Object.getOwnPropertyDescriptor(one, "value")?.get === undefined);
  if (isFrozen) knownChanges.set(before, known.set(version, changes));
  return changes;
}

async function openAll(
  client: Client,
  paths: readonly string[],
  signal: AbortSignal,
): Promise<readonly (NodeCache | TreeCache)[]> {
  return Promise.all(paths.map((path) => client.cache(path, { unreadable: true, signal })));
}

/** The origin of a version of a tree. `mzxid`, `time` and `version` are those of the existing znode that changed last. */
export interface TreeOrigin extends Origin {
  readonly version: number;
}

type Node = SnapshotNode | CachedNode;

/** Makes one value of the znodes. */
class TreeSource<Value> {
  readonly #roots: readonly string[];
  readonly #format: Format<Value>;
  readonly #standIn: unknown;
  /** The decoded znodes, so that an unchanged znode is not decoded again. */
  #decoded = new WeakMap<Node, { readonly data: DecodeResult<unknown>; readonly bytes: number }>();
  readonly #hasSchema: boolean;
  /** Znodes of the snapshot that stand in for those that could not be read since. */
  #standsIn: readonly SnapshotNode[] = [];
  #isFirst = true;

  /** @param standIn the lowest layer */
  constructor(roots: readonly string[], format: Format<Value>, standIn: unknown, hasSchema: boolean) {
    this.#hasSchema = hasSchema;
    this.#roots = roots;
    this.#format = format;
    this.#standIn = copyOf(standIn);
  }

  stateOf(caches: readonly (NodeCache | TreeCache)[]): ConfigState<Value, TreeOrigin> {
    const held = this.#roots.map((root, index) =>
      [...(caches[index] as TreeCache).entries()].map(([, node]) => node).filter(({ path }) => isConfig(root, path)),
    );
    const closed = held.flat().filter(({ unreadable }) => unreadable === true);
    const neverRead = closed.filter((node) => !wasRead(node));
    this.#standsIn = this.#standsIn.filter(({ path }) => neverRead.some((node) => isWithin(node.path, path)));
    const neverReadSet = new Set(neverRead);
    const layers = held.map((nodes) =>
      nodes.flatMap((node): readonly Node[] =>
        neverReadSet.has(node) ? this.#standsIn.filter(({ path }) => isWithin(node.path, path)) : [node],
      ),
    );
    const isRootUnknown = neverRead.some(
      ({ path }) => this.#roots.includes(path) && !this.#standsIn.some((one) => isWithin(path, one.path)),
    );
    const isUnknown =
      (this.#isFirst && isRootUnknown) || (closed.length > 0 && neverRead.length === held.flat().length);
    this.#isFirst = false;
    const isOutdated = isRootUnknown || neverRead.length < closed.length || this.#standsIn.length > 0;
    return {
      ...this.#state(layers, { source: "server", stale: false, ageMs: 0 }),
      unreadable: closed.map(({ path }) => path),
      standing: isUnknown ? "unknown" : isOutdated ? "outdated" : "whole",
    };
  }

  fromSnapshot(nodes: readonly SnapshotNode[], ageMs: number): ConfigState<Value, TreeOrigin> {
    this.#standsIn = nodes;
    const layers = this.#roots.map((root) => nodes.filter(({ path }) => isWithin(root, path)));
    return this.#state(layers, { source: "snapshot", stale: true, ageMs });
  }

  #state(
    layers: readonly (readonly Node[])[],
    from: Pick<TreeOrigin, "source" | "stale" | "ageMs">,
  ): ConfigState<Value, TreeOrigin> {
    const nodes = [...new Map(layers.flat().map((node) => [node.path, node])).values()];
    const newest = nodes.reduce<Node | undefined>(
      (found, node) => (found === undefined || node.stat.mzxid > found.stat.mzxid ? node : found),
      undefined,
    );
    const { mzxid = 0n, version = -1, mtime } = newest?.stat ?? {};
    return {
      read: () => this.#read(layers),
      from: { ...from, mzxid, version, time: mtime === undefined ? undefined : dateOf(mtime) },
      key: keyOf(nodes),
      nodes,
    };
  }

  async #read(layers: readonly (readonly Node[])[]): Promise<DecodeResult<Value>> {
    if (this.#standIn === undefined && layers.every((nodes) => nodes.length === 0)) return { kind: "missing" };
    try {
      const reading = await this.#merge(layers);
      if (reading.kind !== "value") return reading;
      // A schema may change its input, which shares objects with the decoded znodes.
      return await this.#format.validate(this.#hasSchema ? copyOf(reading.value) : reading.value);
    } catch (error) {
      const message = error instanceof LimitError ? error.message : "cannot be merged";
      return { kind: "invalid", reason: "undecodable", issues: [{ message, path: [] }] };
    }
  }

  /** One size limit applies to all znodes of all layers together. @throws LimitError */
  async #merge(layers: readonly (readonly Node[])[]): Promise<DecodeResult<unknown>> {
    const issues: ValueIssue[] = [];
    const values: unknown[] = [this.#standIn];
    const total = new DecodedSize();
    // Only the znodes that count towards this limit stay decoded.
    const known = this.#decoded;
    this.#decoded = new WeakMap();
    for (const [index, root] of this.#roots.entries()) {
      const nodes = new Map<string, { readonly node: Node; readonly data: DecodeResult<unknown> }>();
      for (const node of layers[index] ?? []) {
        assertDepth(node.path.slice(root.length).split("/").length - 1);
        const decoded = known.get(node) ?? (await this.#decode(node));
        total.add(znodeBytes + node.path.length + decoded.bytes);
        this.#decoded.set(node, decoded);
        nodes.set(node.path, { node, data: decoded.data });
      }
      total.add(slotBytesOf(nodes.keys()));
      values.push(layerValue(root, nodes, issues));
    }
    if (issues.length > 0) return { kind: "invalid", reason: "undecodable", issues: issues.slice(0, maxIssues) };
    const value = merged(values) ?? {};
    // The levels of a path and of its data add up.
    new DecodedSize().addValue(value);
    return { kind: "value", value };
  }

  async #decode(node: Node): Promise<{ readonly data: DecodeResult<unknown>; readonly bytes: number }> {
    const size = new DecodedSize(Number.POSITIVE_INFINITY);
    const data = await this.#format.decode(node.data, size);
    return { data, bytes: size.bytes };
  }
}

/** What each znode adds to the decoded size of a tree, apart from its path and its data. */
const znodeBytes = 4 * sizes.object;
const maxIssues = 100;

/** The memory of znodes that are named by small integers. */
function slotBytesOf(paths: Iterable<string>): number {
  const byParent = new Map<string, number>();
  for (const path of paths) {
    const bytes = slotBytes(nodeName(path));
    if (bytes > 0) byParent.set(parentPath(path), Math.max(bytes, byParent.get(parentPath(path)) ?? 0));
  }
  return [...byParent.values()].reduce((sum, bytes) => sum + bytes, 0);
}

function keyOf(nodes: readonly Node[]): string {
  const hash = createHash("sha256");
  for (const { path, stat } of nodes) hash.update(`${path} ${stat.czxid}/${stat.mzxid}/${stat.mtime}\n`);
  return hash.digest("base64");
}

function isWithin(root: string, path: string): boolean {
  return path === root || path.startsWith(root === "/" ? "/" : `${root}/`);
}

/** A configuration excludes ZooKeeper's own znodes and histories. */
export function isConfig(root: string, path: string): boolean {
  const below = `${root === "/" ? path : path.slice(root.length)}/`;
  return !below.includes(`/${historyName}/`) && !(root === "/" && below.startsWith("/zookeeper/"));
}

/** The znodes of one layer by path, each with its decoded data. */
export type DecodedNodes = ReadonlyMap<
  string,
  { readonly node: SnapshotNode | CachedNode; readonly data: DecodeResult<unknown> }
>;

/**
 * The nested object of a layer: a znode with children is an object of them, any other is its data. The data of a znode with children must be an
 * object too, or empty; the children go over it. Undefined if the layer is empty.
 */
export function layerValue(root: string, nodes: DecodedNodes, issues: ValueIssue[]): unknown {
  const children = new Map<string, string[]>();
  for (const path of nodes.keys()) {
    if (path === root) continue;
    const parent = parentPath(path);
    const siblings = children.get(parent);
    if (siblings === undefined) children.set(parent, [path]);
    else siblings.push(path);
  }
  const valueAt = (path: string, keys: readonly string[]): unknown => {
    const own = ownValue(path, keys);
    const below = children.get(path);
    if (below === undefined) return own;
    if (own !== undefined && !isObject(own)) {
      issues.push({ path: keys, message: "has data that is no object, and children" });
      return undefined;
    }
    const value: object = { ...own };
    for (const child of below.sort()) {
      const name = nodeName(child);
      const inner = valueAt(child, [...keys, name]);
      if (inner !== undefined) define(value, name, inner);
    }
    return value;
  };
  const ownValue = (path: string, keys: readonly string[]): unknown => {
    const { node, data } = nodes.get(path) ?? {};
    const isEmpty = node === undefined || node.data === null || (node.data.length === 0 && children.has(path));
    if (isEmpty || data === undefined || data.kind === "missing") return undefined;
    if (data.kind === "value") return data.value;
    issues.push(...data.issues.map(({ message, path: inner }) => ({ message, path: [...keys, ...inner] })));
    return undefined;
  };
  const value = valueAt(root, []);
  if (value === undefined || isObject(value)) return value;
  issues.push({ path: [], message: "is no object" });
  return undefined;
}

/** Puts later layers over earlier ones: objects key by key, all other values as a whole. The result shares objects with the layers. */
export function merged(layers: readonly unknown[]): unknown {
  return layers.reduce((under, over) => overlaid(under, over), undefined);
}

function overlaid(under: unknown, over: unknown): unknown {
  if (!isObject(under) || !isObject(over)) return over === undefined ? under : over;
  const result = { ...under };
  for (const [key, value] of Object.entries(over)) {
    define(result, key, overlaid(Object.hasOwn(under, key) ? under[key] : undefined, value));
  }
  return result;
}

/** Defines the key instead of assigning it, because a znode may be named __proto__. */
function define(object: object, key: string, value: unknown): void {
  Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && isPlainObject(value);
}

/** A change of one key of a tree's value. Each key of a nested object counts by itself; arrays and other values count as a whole. */
export type TreeChange =
  | { readonly type: "added"; readonly path: readonly string[]; readonly after: unknown }
  | { readonly type: "changed"; readonly path: readonly string[]; readonly before: unknown; readonly after: unknown }
  | { readonly type: "removed"; readonly path: readonly string[]; readonly before: unknown };

/** Each change holds its whole path, so a wide and deep value could take far more memory as changes than as a value. */
const maxChangeBytes = 16 * 1024 * 1024;
const pathSegmentBytes = 8;

/** The changes, sorted by key. If they are too many, or the values cannot be compared, one change of the whole value. */
export function changesBetween(before: unknown, after: unknown): TreeChange[] {
  const changes: TreeChange[] = [];
  const size = new DecodedSize(maxChangeBytes);
  const path: string[] = [];
  const add = (change: TreeChange): void => {
    size.add(2 * sizes.object + pathSegmentBytes * path.length);
    Object.freeze(change.path);
    changes.push(Object.freeze(change));
  };
  const leaves = (type: "added" | "removed", value: unknown): void => {
    const keys = isObject(value) ? Object.keys(value).sort() : [];
    if (keys.length === 0) {
      add(type === "added" ? { type, path: [...path], after: value } : { type, path: [...path], before: value });
    }
    for (const key of keys) {
      path.push(key);
      leaves(type, (value as TreeValue)[key]);
      path.pop();
    }
  };
  const compare = (old: unknown, next: unknown): void => {
    if (!isObject(old) || !isObject(next)) {
      if (!isDeepStrictEqual(old, next)) add({ type: "changed", path: [...path], before: old, after: next });
      return;
    }
    const added = Object.keys(next).filter((key) => !Object.hasOwn(old, key));
    for (const key of Object.keys(old).concat(added).sort()) {
      path.push(key);
      if (!Object.hasOwn(old, key)) leaves("added", next[key]);
      else if (!Object.hasOwn(next, key)) leaves("removed", old[key]);
      else compare(old[key], next[key]);
      path.pop();
    }
  };
  try {
    compare(before, after);
    return changes;
  } catch {
    return [Object.freeze({ type: "changed", path: Object.freeze([]), before, after })];
  }
}
