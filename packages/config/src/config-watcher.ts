import { isDeepStrictEqual } from "node:util";
import {
  type Acl,
  BadVersionError,
  type CachedNode,
  type Client,
  ClosedError,
  InvalidArgumentError,
  type NodeCache,
  NoNodeError,
  type Stat,
  type Znode,
} from "@quorate/core";
import {
  type Codec,
  checkClient,
  checkedSchema,
  checkOptions,
  defineCallOptions,
  defineOptions,
  describeValue,
  type EncodedValue,
  exceededLimit,
  Format,
  type OptionNames,
  readBase,
  requireCapability,
  signalOptionNames,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, TypedValue } from "@quorate/core/recipe";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { type CodecName, type CodecValue, loadCodec } from "./codecs.ts";
import { edited } from "./editing/edited.ts";
import type { Syntax } from "./editing/syntax.ts";
import { ConfigInvalidError, type ConfigSnapshotError } from "./errors.ts";
import {
  HistoryStore,
  historyPathOf,
  type KeptVersion,
  keptVersions,
  recordsIn,
  type VersionReference,
} from "./history.ts";
import {
  type ConfigEvents,
  type ConfigState,
  type InvalidConfig,
  LiveConfig,
  type Origin,
  published,
  wasRead,
} from "./live-config.ts";
import type { Snapshot, SnapshotNode } from "./snapshot.ts";
import { copyOf, dateOf, treeOf } from "./values.ts";

export interface SetOptions extends CallOptions {
  /**
   * Writes only if the znode still has this version. Pass `config.version` itself, or an entry of `history()`: it matches only that very write. A
   * number can also match a recreated znode, unless it is the number that this watcher returned last. Default: writes over any version.
   */
  readonly version?: number | ExpectedVersion | undefined;
  /** @deprecated Use `version`. */
  readonly ifVersion?: number | undefined;
}

/** Identifies one write of a znode. The time tells writes apart whose zxids repeat after a restore from a backup. */
export interface ExpectedVersion {
  readonly version: number;
  readonly mzxid: bigint;
  readonly time?: Date | undefined;
}

const setOptions: OptionNames<SetOptions> = defineCallOptions({
  version: true,
  ifVersion: true,
  signal: true,
  timeoutMs: true,
});

type Expected = Omit<ExpectedVersion, "mzxid"> & { readonly mzxid?: bigint | undefined };

/** @throws InvalidArgumentError */
function expectedVersion(options: SetOptions, path: string): Expected | undefined {
  // oxlint-disable-next-line typescript/no-deprecated -- the alias is resolved here
  const { ifVersion, version = ifVersion } = options;
  if (version === undefined) return undefined;
  const context = { op: "set", path };
  const isObject = typeof (version as Partial<ExpectedVersion> | null)?.mzxid === "bigint";
  const expected = isObject ? (version as ExpectedVersion) : { version: version as number };
  if (!Number.isInteger(expected.version) || expected.version < 0) {
    const name = options.version === undefined ? "ifVersion" : "version";
    throw new InvalidArgumentError(
      `${name} must be a non-negative integer, got ${describeValue(expected.version)}`,
      context,
    );
  }
  if (ifVersion !== undefined && ifVersion !== expected.version) {
    throw new InvalidArgumentError(
      `version ${expected.version} conflicts with ifVersion ${describeValue(ifVersion)}`,
      context,
    );
  }
  return expected;
}

function hasVersion(stat: Stat, { version, mzxid = stat.mzxid, time }: Expected): boolean {
  return (
    stat.version === version && stat.mzxid === mzxid && (time === undefined || Number(time) === Number(stat.mtime))
  );
}

interface Parts<Value> {
  readonly client: Client;
  readonly typed: TypedValue<Value, ConfigInvalidError>;
  /** The syntax for changes in place, if the codec has one. */
  readonly syntax: Syntax | undefined;
  readonly live: LiveConfig<Value, NodeOrigin>;
  readonly author: string | undefined;
  readonly history: HistoryStore | undefined;
}

/**
 * One znode as a typed, validated value that is always there and follows the server. A change that cannot be decoded or does not fit the schema
 * never reaches the application: the last good value stays, and `invalid` describes the bad one.
 */
export class ConfigWatcher<Value = unknown, Input = Value> implements AsyncDisposable {
  readonly path: string;
  readonly #parts: Parts<Value>;
  /** The number of unfinished calls of `set()` and `update()`. */
  #writers = 0;
  /** The write that the caller probably means by a version number. */
  #lastReturned: Pick<ExpectedVersion, "version" | "mzxid"> | undefined;

  private constructor(parts: Parts<Value>) {
    this.path = parts.typed.path;
    this.#parts = parts;
  }

  /**
   * Resolves with the first value. It comes from the znode; from the default if the znode is missing or empty; or from the snapshot file if
   * ZooKeeper is away. Without a default, opening waits for a missing znode.
   *
   * @throws InvalidArgumentError; MissingPackageError if the codec's package is not installed; ConfigInvalidError if the znode, or the default,
   *   is invalid and there is no snapshot to fall back to; NoAuthError; TimeoutError, AbortedError; ClosedError; UnsupportedError for `history`
   *   if the driver has no transactions
   */
  static open<Schema extends StandardSchemaV1>(
    client: Client,
    path: string,
    options: WatcherOptions & WithSchema<Schema>,
  ): Promise<ConfigWatcher<StandardSchemaV1.InferOutput<Schema>, StandardSchemaV1.InferInput<Schema>>>;
  static open<C extends CodecName | Codec<never> | Codec = "json">(
    client: Client,
    path: string,
    options?: WatcherOptions<C> & WithoutSchema<CodecValue<C>>,
  ): Promise<ConfigWatcher<CodecValue<C>>>;
  static async open(
    client: Client,
    path: string,
    options: WatcherOptions & { readonly schema?: StandardSchemaV1 | undefined; readonly default?: unknown } = {},
  ): Promise<ConfigWatcher> {
    const context = { op: "open", path };
    checkClient(client, context);
    checkOptions(options, watcherOptions, context);
    const { snapshotFile, snapshotAfterMs } = checkedOpening(path, options);
    const history = checkedHistory(path, options.history);
    if (history !== undefined) requireCapability(client, "transactions", { op: "open with history", path });
    const schema = checkedSchema(options.schema, context);
    const codec = await loadCodec(options.codec ?? "json", context);
    const { author, acl, default: standIn } = options;
    const format = new Format<unknown>(codec, schema);
    const typed = new TypedValue(client, path, {
      format,
      standIn,
      acl,
      parents: true,
      InvalidError: ConfigInvalidError,
    });
    const initial = await typed.read(undefined, "open");

    const head = history && headOf(path, history);
    const live: LiveConfig<unknown, NodeOrigin> = new LiveConfig<unknown, NodeOrigin>({
      client,
      binding: { kind: "node", paths: [path], codec: format.codec.name },
      snapshotFile,
      openCaches: (signal) =>
        Promise.all(
          [path, ...(head === undefined ? [] : [head])].map((at) =>
            client.cache(at, { mode: "node", unreadable: true, signal }),
          ),
        ),
      // One transaction writes the znode and its history, so a view must show both as of one moment.
      needsSettled: head !== undefined,
      state: () => {
        const [node, headNode] = nodesIn(live.caches);
        return stateOf(format, node, headNode);
      },
      fromSnapshot: (snapshot, ageMs) => stateInSnapshot(format, snapshot, ageMs),
      standIn: initial.kind === "value" ? { value: initial.value, from: missingOrigin } : undefined,
    });
    const { signal, timeoutMs } = options;
    await live.open({ signal, timeoutMs }, snapshotAfterMs);
    return new ConfigWatcher({
      client,
      typed,
      syntax: codec.syntax,
      live,
      author,
      history: history && new HistoryStore(client, { path, acl, head: head as string, keep: history.keep, author }),
    });
  }

  /** The newest good value. It remains after `close()`. */
  get value(): Value {
    return this.#parts.live.version.value;
  }

  /** The newest good value and its origin. */
  get version(): ConfigVersion<Value> {
    return this.#returned(this.#parts.live.version);
  }

  /** The server's state, while that is invalid. */
  get invalid(): InvalidConfig | undefined {
    const { invalid } = this.#parts.live;
    return invalid && this.#returned(invalid);
  }

  /** Whether the znode is missing or empty, as far as is known. */
  get missing(): boolean {
    return this.#parts.live.isMissing;
  }

  /** The path, while the znode exists but may not be read. The last good value stays then, and is stale. */
  get unreadable(): readonly string[] {
    return this.#parts.live.unreadable;
  }

  /**
   * Whether the value may be out of date by more than the changes that are on their way just now. This is so if it is from the snapshot file, if
   * no server is connected, while changes missed meanwhile are still being read, or if the znode may not be read any more.
   */
  get stale(): boolean {
    return this.#parts.live.isStale;
  }

  /** The time since the value was last known to be the newest, milliseconds; 0 while it is not stale. */
  get ageMs(): number {
    return this.#parts.live.ageMs;
  }

  /** The reason of the last failure to use or write the snapshot file. */
  get snapshotError(): ConfigSnapshotError | undefined {
    return this.#parts.live.snapshotError;
  }

  /**
   * Gives the version now and each newer one. A slow reader misses versions that newer ones have replaced, and always gets the newest. Finishes
   * when `signal` aborts, at `close()` and when the client is closed; throws if the servers refused to go on.
   */
  watch(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<ConfigVersion<Value>, void, undefined> {
    checkOptions(options, signalOptionNames, { op: "watch", path: this.path });
    return this.#parts.live.watch(options.signal);
  }

  /** @returns a function that removes the listener, as `off()` does */
  on<Type extends keyof ConfigEvents<ConfigVersion<Value>>>(
    type: Type,
    listener: (event: ConfigEvents<ConfigVersion<Value>>[Type]) => void,
  ): () => void {
    return this.#parts.live.events.on(type, listener);
  }

  off<Type extends keyof ConfigEvents<ConfigVersion<Value>>>(
    type: Type,
    listener: (event: ConfigEvents<ConfigVersion<Value>>[Type]) => void,
  ): void {
    this.#parts.live.events.off(type, listener);
  }

  /**
   * Changes the value. `change` gets a copy of the newest value and changes it, or returns another one in its place. It must have no other
   * effects: it runs again with a newer value after each write by somebody else in between. Unchanged parts of the document stay as they are,
   * comments and order included. When this resolves, `value` is the written value or a newer one.
   *
   * @throws ConfigInvalidError if the new value does not fit, or cannot be written without a change elsewhere, before anything is written, or if
   *   the stored value does not fit: `set()` replaces that; NoNodeError if there is no znode and no default; errors of `change`; TimeoutError,
   *   AbortedError; ConnectionLossError with `outcome: "unknown"` if the answer was lost and nothing shows whether the write was applied;
   *   NoAuthError, TooLargeError; ClosedError
   */
  async update(
    change: (draft: Value) => Input | void | Promise<Input | void>,
    callOptions: CallOptions = {},
  ): Promise<ConfigVersion<Value>> {
    const { typed, syntax } = this.#parts;
    return this.#change("update", callOptions, async (node, write) => {
      const planned = await planUpdate(typed, syntax, node, change);
      return planned.kind === "keep" ? planned : write(planned.written);
    });
  }

  /**
   * Replaces the value. Makes the znode and its parents if they are missing.
   *
   * @throws as `update()`; BadVersionError, NoNodeError if `version` is not the znode's version
   */
  async set(value: Input, options: SetOptions = {}): Promise<ConfigVersion<Value>> {
    checkOptions(options, setOptions, { op: "set", path: this.path });
    const { signal, timeoutMs } = options;
    const { typed, client } = this.#parts;
    const context = { op: "set", path: this.path };
    this.#assertOpen("set");
    let expected = expectedVersion(options, this.path);
    if (expected !== undefined && expected.version === this.#lastReturned?.version) {
      expected = { version: expected.version, time: expected.time, mzxid: expected.mzxid ?? this.#lastReturned?.mzxid };
      // Only once: a caller that reads the number from the server after a conflict must be able to succeed.
      this.#lastReturned = undefined;
    }
    const written = await typed.written(value, "set");
    return this.#change("set", { signal, timeoutMs }, async (node, write, inner) => {
      if (expected === undefined) return write(written, true);
      if (node !== undefined && hasVersion(node.stat, expected)) {
        // After a conflict, a recreated znode with the same number must not match.
        expected = { version: node.stat.version, mzxid: node.stat.mzxid, time: dateOf(node.stat.mtime) };
        return write(written, false);
      }
      // The cache and the connected server may be older than the version that the caller knows.
      await client.sync(this.path, { ...inner, quorum: true });
      const stat = await client.exists(this.path, inner);
      if (stat === undefined) throw new NoNodeError(noNodeCode, context);
      if (!hasVersion(stat, expected)) throw new BadVersionError(badVersionCode, context);
      return undefined;
    });
  }

  /** The kept versions, newest first, the present one included. Needs the option `history`. */
  async history(callOptions: CallOptions = {}): Promise<KeptVersion<Value>[]> {
    return keptVersions(this.#history("history"), this.#parts.typed.format, this.path, callOptions);
  }

  /**
   * Writes the bytes of an earlier version again, as a new version. Needs the option `history`.
   *
   * @param version a znode version (the newest kept one with this number), a mzxid, or an entry of `history()`
   * @throws VersionNotKeptError; ConfigInvalidError if it does not fit the schema any more; as `update()`
   */
  async rollback(version: VersionReference, callOptions: CallOptions = {}): Promise<ConfigVersion<Value>> {
    const history = this.#history("rollback");
    this.#assertOpen("rollback");
    const { typed } = this.#parts;
    const changed = await typed.change<Changed<Value>>("rollback", callOptions, async (write, inner) => {
      const base = await history.load(inner);
      const { data, mzxid, isNewest } = await history.find(base, version, inner);
      const reading = await typed.format.read(data);
      if (reading.kind === "missing") throw history.notKept(version);
      if (reading.kind === "invalid") throw typed.refusal("the version is refused", reading, "rollback");
      const { value } = reading;
      if (isNewest && base.node !== undefined) return { value, stat: base.node.stat };
      if (await history.isOutdated(base, inner)) return undefined;
      const stat = await write(base.node, data, { transaction: history.transactionOver(base, inner, mzxid) });
      return stat && { value, stat };
    });
    return this.#finished(changed, callOptions);
  }

  /** Stops following. Writes that are under way go on, and the snapshot is written to the end. Idempotent; never rejects. */
  close(): Promise<void> {
    return this.#parts.live.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Compares and sets until nobody else wrote in between. `attempt` gets the znode and writes over it. */
  async #change(
    op: string,
    callOptions: CallOptions,
    attempt: (
      node: Znode | undefined,
      write: (written: EncodedValue<Value>, isUnconditional?: boolean) => Promise<Changed<Value> | undefined>,
      inner: CallOptions,
    ) => Promise<Changed<Value> | undefined>,
  ): Promise<ConfigVersion<Value>> {
    this.#assertOpen(op);
    const { typed, history } = this.#parts;
    // The cache does not have the writes of concurrent calls yet.
    const isAlone = this.#writers++ === 0;
    const changing = typed.change<Changed<Value>>(op, callOptions, async (write, inner, overtaken) => {
      const mayBeCached = overtaken === 0 && isAlone;
      const base = await history?.load(inner);
      const node = base === undefined ? await this.#znode(mayBeCached, inner) : base.node;
      return attempt(
        node,
        async ({ data, value }, isUnconditional = false) => {
          if (base !== undefined && (await history?.isOutdated(base, inner))) return undefined;
          const stat = await write(node, data, {
            isIdempotent: isUnconditional,
            // The index of a history depends on the base.
            isUnconditional: isUnconditional && base === undefined,
            transaction: base && history?.transactionOver(base, inner),
          });
          return stat && { value, stat };
        },
        inner,
      );
    });
    try {
      return await this.#finished(await changing, callOptions);
    } finally {
      this.#writers--;
    }
  }

  /** The cache's znode saves reading the data. If it is out of date, the write over it is a conflict. */
  async #znode(mayBeCached: boolean, callOptions: CallOptions): Promise<Znode | undefined> {
    const { client, live } = this.#parts;
    if (mayBeCached && !live.isStale) return nodesIn(live.caches)[0];
    return readBase(client, this.path, callOptions);
  }

  /** Resolves when `value` is the written value or a newer one. */
  async #finished({ value, stat }: Changed<Value>, { signal }: CallOptions): Promise<ConfigVersion<Value>> {
    const { live, history, author } = this.#parts;
    await live.caughtUp(() => (nodesIn(live.caches)[0]?.stat.mzxid ?? -1n) >= stat.mzxid, signal);
    return this.#returned(published(value, originOf(stat, history && author)));
  }

  #returned<Version extends ExpectedVersion>(version: Version): Version {
    this.#lastReturned = version;
    return version;
  }

  #assertOpen(op: string): void {
    const { client, live } = this.#parts;
    if (live.isEnded || client.state === "closed") {
      throw new ClosedError(`${op} ${this.path}: closed`, { op, path: this.path, outcome: "not-applied" });
    }
  }

  #history(op: string): HistoryStore {
    const { history } = this.#parts;
    if (history !== undefined) return history;
    throw new InvalidArgumentError(`${op} ${this.path}: opened without history`, { op, path: this.path });
  }
}

const noNodeCode = -101;
const badVersionCode = -103;

/** A value that was written, or that was stored already. */
interface Changed<Value> {
  readonly value: Value;
  readonly stat: Pick<Stat, "version" | "mzxid" | "mtime">;
}

/**
 * Applies an `update()` to one znode. With a syntax it changes the document in place, and leaves the rest of it as people wrote it.
 *
 * @throws ConfigInvalidError, NoNodeError; errors of `change`
 */
export async function planUpdate<Value>(
  typed: TypedValue<Value, ConfigInvalidError>,
  syntax: Syntax | undefined,
  node: Znode | undefined,
  change: (draft: Value) => unknown,
): Promise<
  { readonly kind: "write"; readonly written: EncodedValue<Value> } | ({ readonly kind: "keep" } & Changed<Value>)
> {
  const { value, isStored } = await typed.valueIn(node, "update");
  // Parts of a schema's output may belong to the schema, such as its defaults.
  const draft = syntax === undefined ? copyOf(value) : treeOf(value);
  const returned = await change(draft);
  const next = returned === undefined ? draft : returned;
  // Comparing and editing recurse, so the limits come first.
  const exceeded = exceededLimit(next);
  if (exceeded !== undefined) throw typed.refusal("the value is refused", exceeded, "update");
  const isKnown = isStored && node !== undefined;
  // Copies are equal even if the originals are from different realms. Editing in place makes its own comparison.
  const isSame = (): boolean =>
    syntax === undefined ? isDeepStrictEqual(copyOf(next), copyOf(value)) : isDeepStrictEqual(next, value);
  if (isKnown && isSame()) return { kind: "keep", value, stat: node.stat };
  if (!isKnown || syntax === undefined) return { kind: "write", written: await typed.written(next, "update") };
  const written = await edited(typed.format, syntax, node.data ?? new Uint8Array(), value, next);
  if (written.kind === "same") return { kind: "keep", value, stat: node.stat };
  if (written.kind === "written") return { kind: "write", written };
  const isTooHard = written.reason === "unencodable";
  // If set() would fail too, its error names the cause.
  if (isTooHard && typed.format.codec.findIssue?.(next) !== undefined) await typed.written(next, "update");
  const why = isTooHard ? "only set() can make this change, with a new document" : "the value is refused";
  throw typed.refusal(why, written, "update");
}

function headOf(path: string, { path: place = historyPathOf(path) }: HistorySettings): string {
  validatePath(place, "open");
  return place;
}

/** The options for opening both kinds of configuration. The bounds are for the opening alone. */
export interface OpenOptions<Codecs extends CodecName | Codec> extends CallOptions {
  /** Default `"json"`. */
  readonly codec?: Codecs | undefined;
  /**
   * The file that keeps the last good state and serves a start while ZooKeeper is away. It holds the data in plain form, so its mode is 0600.
   * Its directory is made with 0700 if it is missing.
   */
  readonly snapshotFile?: string | undefined;
  /** How long opening waits for ZooKeeper before the snapshot serves, milliseconds; at most `timeoutMs`. Default 2 000. */
  readonly snapshotAfterMs?: number | undefined;
}

const openNames = { codec: true, snapshotFile: true, snapshotAfterMs: true, signal: true, timeoutMs: true } as const;
const valueNames = { schema: true, default: true } as const;

export interface HistorySettings {
  /** The number of kept versions, the newest included: 1 to 1 000. */
  readonly keep: number;
  /** The path of the history. Default `/config/.history/app` for `/config/app`. */
  readonly path?: string | undefined;
}

const historyNames: OptionNames<HistorySettings> = defineOptions({ keep: true, path: true });

export interface WatcherOptions<Codecs extends CodecName | Codec = CodecName | Codec> extends OpenOptions<Codecs> {
  /** Keeps this many last versions beside the znode, or as the settings say. Default: none. */
  readonly history?: number | HistorySettings | undefined;
  /** The author of the change, for the history. */
  readonly author?: string | undefined;
  /** The ACL of a znode that this watcher creates. Default the client's. Its history has the znode's own ACL. */
  readonly acl?: readonly Acl[] | undefined;
}

/** Options with a schema, which makes the value. */
export interface WithSchema<Schema extends StandardSchemaV1> {
  /** Any Standard Schema, such as those of zod, valibot and arktype. */
  readonly schema: Schema;
  /** The value while the znode is missing or empty. It is checked like any other. Default: opening waits for a value. */
  readonly default?: StandardSchemaV1.InferInput<Schema> | undefined;
}

/** Options without a schema: the codec makes the value. */
export interface WithoutSchema<Value> {
  readonly schema?: undefined;
  /** The value while the znode is missing or empty. Default: opening waits for a value. */
  readonly default?: Value | undefined;
}

type ValueOptions = { readonly schema?: unknown; readonly default?: unknown };

const watcherOptions: OptionNames<WatcherOptions & ValueOptions> = defineCallOptions({
  ...openNames,
  ...valueNames,
  history: true,
  author: true,
  acl: true,
});

export const treeOptions: OptionNames<OpenOptions<CodecName | Codec> & ValueOptions> = defineCallOptions({
  ...openNames,
  ...valueNames,
});

const defaultSnapshotAfterMs = 2_000;
const maxKept = 1_000;
/** With a longer delay, the timers of Node.js fire at once. */
const maxDelayMs = 2 ** 31 - 1;

/** @throws InvalidArgumentError */
export function checkedOpening(
  path: string,
  { snapshotFile, snapshotAfterMs = defaultSnapshotAfterMs }: OpenOptions<CodecName | Codec>,
): { readonly snapshotFile: string | undefined; readonly snapshotAfterMs: number } {
  validatePath(path, "open");
  if (snapshotFile !== undefined && (typeof snapshotFile !== "string" || snapshotFile === "")) {
    throw refused(path, "snapshotFile is no path");
  }
  if (!(typeof snapshotAfterMs === "number" && snapshotAfterMs >= 0)) {
    throw refused(path, `snapshotAfterMs ${String(snapshotAfterMs)} is not a number of milliseconds from 0 up`);
  }
  return { snapshotFile, snapshotAfterMs: Math.min(snapshotAfterMs, maxDelayMs) };
}

/** @throws InvalidArgumentError */
function checkedHistory(path: string, history: WatcherOptions["history"]): HistorySettings | undefined {
  if (history === undefined) return undefined;
  const kept = typeof history === "number" ? { keep: history } : history;
  checkOptions(kept, historyNames, { op: "open: history", path });
  const { keep, path: place } = kept;
  if (!Number.isInteger(keep) || keep < 1 || keep > maxKept) {
    throw refused(path, `history: ${String(keep)} is not a number of versions within 1..${maxKept}`);
  }
  if (place !== undefined) validatePath(place, "open");
  if (path === "/" && place === undefined) throw refused(path, "the history of / needs a path of its own");
  return kept;
}

function refused(path: string, why: string): InvalidArgumentError {
  return new InvalidArgumentError(why, { op: "open", path });
}

/** The origin of a version of one znode's configuration. */
export interface NodeOrigin extends Origin {
  /** The znode's version. It starts again at 0 when the znode is deleted and created anew, but `mzxid` does not. -1 for a default. */
  readonly version: number;
  /** The author, if the history records one. */
  readonly author: string | undefined;
}

/**
 * One version of a configuration. `value` cannot be changed: objects in it are frozen, and each reader gets a copy of parts that cannot be
 * frozen.
 */
export interface ConfigVersion<Value> extends NodeOrigin {
  readonly value: Value;
}

const missingOrigin: NodeOrigin = {
  source: "default",
  mzxid: 0n,
  version: -1,
  time: undefined,
  author: undefined,
  stale: false,
  ageMs: 0,
};

/** The state of the server's znode now. */
function stateOf<Value>(
  format: Format<Value>,
  node: CachedNode | undefined,
  head: CachedNode | undefined,
): ConfigState<Value, NodeOrigin> {
  if (node === undefined) return { read: () => ({ kind: "missing" }), from: missingOrigin, key: "", nodes: [] };
  const { czxid, mzxid, mtime } = node.stat;
  const from = originOf(node.stat, authorIn(head, mzxid));
  const state = { read: () => format.read(node.data), from, key: `${czxid}/${mzxid}/${mtime}`, nodes: [node] };
  if (node.unreadable !== true) return state;
  return { ...state, unreadable: [node.path], standing: wasRead(node) ? "outdated" : "unknown" };
}

function stateInSnapshot<Value>(
  format: Format<Value>,
  { nodes: [node] }: Snapshot,
  ageMs: number,
): ConfigState<Value, NodeOrigin> {
  const stale = { stale: true, ageMs, source: "snapshot" } as const;
  if (node === undefined) {
    return { read: () => ({ kind: "missing" }), from: { ...missingOrigin, ...stale }, key: "", nodes: [] };
  }
  const from = { ...originOf(node.stat, undefined), ...stale };
  return { read: () => format.read(node.data), from, key: "", nodes: [node] };
}

function originOf(
  { mzxid, version, mtime }: Pick<SnapshotNode["stat"], "mzxid" | "version" | "mtime">,
  author: string | undefined,
): NodeOrigin {
  return { source: "server", mzxid, version, time: dateOf(mtime), author, stale: false, ageMs: 0 };
}

/** The history knows the author if one transaction wrote both the value and the history. */
function authorIn(head: CachedNode | undefined, mzxid: bigint): string | undefined {
  return head?.stat.mzxid === mzxid ? recordsIn(head.data)?.at(-1)?.author : undefined;
}

/** The znode, and the head of its history if one is kept. */
function nodesIn(caches: readonly unknown[]): readonly (CachedNode | undefined)[] {
  return (caches as readonly NodeCache[]).map((cache) => cache.get());
}
