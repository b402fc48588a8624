import {
  type Acl,
  BadVersionError,
  type Client,
  InvalidArgumentError,
  NotReadOnlyError,
  type Stat,
  type Znode,
} from "@quorate/core";
import {
  asNotApplied,
  type BuiltInCodecName,
  type Codec,
  callOptionNames,
  checkClient,
  checkedSchema,
  checkOptions,
  codecOf,
  defineCallOptions,
  defineOptions,
  Format,
  isConnectionOrSessionLoss,
  isStoredIn,
  type OptionNames,
  readBase,
  stoppable,
  validatePath,
} from "@quorate/core/internal";
import {
  type CallOptions,
  InvalidValueError,
  ignoreNoNode,
  readNewest,
  TypedValue,
  withDeadline,
} from "@quorate/core/recipe";
import type { StandardSchemaV1 } from "@standard-schema/spec";

const badVersionCode = -103;

/** The outcome of calls that only read. */
const notApplied = (): "not-applied" => "not-applied";

/**
 * One value that several processes read, change and follow. The znode's data is only the encoded value, as with Curator's `SharedValue`.
 *
 * Each change is written only over the version that was read. If the answer to a write was lost and the znode does not show the result, the call
 * rejects with ConnectionLossError or SessionExpiredError and `outcome: "unknown"`. A change that was computed from a deleted znode is not written
 * to its successor, unless the znode is recreated while the write is in flight: the call then rejects with ZnodeReplacedError.
 */
export class SharedValue<Value = unknown, Input = Value> {
  readonly path: string;
  readonly #client: Client;
  readonly #typed: TypedValue<Value, SharedValueInvalidError>;
  /** The state that this object returned last. It shows which znode a caller's version number refers to. */
  #returned: SharedStamp | undefined;

  /**
   * Opens nothing.
   *
   * @throws InvalidArgumentError on a bad path or option
   */
  constructor(client: Client, path: string, options: SharedValueOptions<Value, Input> = {}) {
    checkClient(client, { op: "new SharedValue", path });
    const context = { op: "sharedValue", path };
    validatePath(path, context.op);
    checkOptions(options, valueOptions, { op: "new SharedValue", path });
    const { codec = "json", schema, initial, acl } = options;
    const format = new Format<Value>(codecOf(codec, context), checkedSchema(schema, context));
    this.path = path;
    this.#client = client;
    this.#typed = new TypedValue(client, path, {
      format,
      standIn: initial,
      acl,
      InvalidError: SharedValueInvalidError,
    });
  }

  /**
   * The newest value, whichever server is connected; `initial` if the znode is missing or empty. Two round trips; the servers treat
   * the first as a write.
   *
   * @throws SharedValueInvalidError; NoNodeError if nothing is stored and there is no `initial`; NoAuthError; ConnectionLossError, TimeoutError,
   *   AbortedError, ClosedError
   */
  get(callOptions: CallOptions = {}): Promise<SharedVersion<Value>> {
    const context = { op: "get", path: this.path, options: callOptionNames, outcome: notApplied };
    return withDeadline(callOptions, context, async (inner) =>
      this.#returning(await this.#versionIn(await this.#newest(inner), "get")),
    );
  }

  /**
   * Replaces the value, even if the stored one is invalid or missing. Makes the znode and its parents if they are missing. Two round trips.
   * After a lost answer, it succeeds if it sees the value stored, whoever wrote it; `outcome: "unknown"` means that others have written since.
   *
   * @returns the value that a reader gets
   * @throws SharedValueInvalidError before anything is written; with `version` BadVersionError if that is not the newest; InvalidArgumentError;
   *   TooLargeError, NoAuthError; TimeoutError, AbortedError; ConnectionLossError, SessionExpiredError; ClosedError
   */
  async set(value: Input, options: SharedSetOptions = {}): Promise<SharedVersion<Value>> {
    const context = { op: "set", path: this.path };
    checkOptions(options, setOptions, context);
    const { version, signal, timeoutMs } = options;
    checkVersion(version, this.path);
    let known = this.#returned;
    const isMeant = (node: Znode | undefined): boolean =>
      version === undefined || (stampOf(node).version === version && !isReused(stampOf(node), known));
    return this.#typed.change("set", { signal, timeoutMs }, async (write, inner, overtaken) => {
      const { data, value: stored } = await this.#typed.written(value, "set");
      let base = overtaken === 0 ? await this.#read(inner) : await this.#newest(inner);
      // The connected server may lag behind the one that returned the version.
      if (!isMeant(base)) base = await this.#newest(inner);
      if (!isMeant(base)) throw new BadVersionError(badVersionCode, context);
      known = stampOf(base);
      const isUnconditional = version === undefined;
      const stat = await write(base, data, { isIdempotent: isUnconditional, isUnconditional });
      return stat && this.#returning(versionOf(stored, { stat }));
    });
  }

  /**
   * Replaces the value that the caller saw, if it is still there. It compares `version` and `mzxid`, which reveals that the same value was
   * written again in between, or that the znode was recreated.
   *
   * @param seen the result of `get()`, `set()`, `update()`, `watch()` or a failed `compareAndSet()`
   * @throws as `set()`
   */
  compareAndSet(seen: SharedStamp, next: Input, callOptions: CallOptions = {}): Promise<SharedSwap<Value>> {
    const op = "compareAndSet";
    return this.#typed.change<SharedSwap<Value>>(op, callOptions, async (write, inner) => {
      if (typeof seen?.mzxid !== "bigint" || typeof seen.version !== "number") {
        throw new InvalidArgumentError("what was seen has no version and mzxid", { op, path: this.path });
      }
      const { data, value } = await this.#typed.written(next, op);
      const base = await this.#newest(inner);
      const { version, mzxid } = stampOf(base);
      if (mzxid !== seen.mzxid || version !== seen.version)
        return { swapped: false, current: await this.#stateOf(base, op) };
      const stat = await write(base, data);
      return stat && { swapped: true, current: this.#returning(versionOf(value, { stat })) };
    });
  }

  /**
   * Changes the value. `change` gets its own copy of the newest value and changes it, or returns another one in its place. It must have no other
   * effects: if somebody else wrote in between, it runs again with the newer value, after a random time. A value that is stored already is not
   * written again.
   *
   * @throws SharedValueInvalidError if the new value does not fit, or the stored one does not: `set()` replaces that; NoNodeError as `get()`;
   *   errors of `change`; else as `set()`
   */
  update(
    change: (draft: Value) => Input | void | Promise<Input | void>,
    callOptions: CallOptions = {},
  ): Promise<SharedUpdate<Value>> {
    const op = "update";
    return this.#typed.change<SharedUpdate<Value>>(op, callOptions, async (write, inner) => {
      const base = await this.#newest(inner);
      const before = await this.#versionIn(base, op);
      const { value: draft } = await this.#versionIn(base, op);
      const returned = await change(draft);
      const { data, value } = await this.#typed.written(returned === undefined ? draft : returned, op);
      if (isStoredIn(base, this.#typed.format.packedLike(base?.data, data)))
        return { before, after: this.#returning(before) };
      const stat = await write(base, data);
      return stat && { before, after: this.#returning(versionOf(value, { stat })) };
    });
  }

  /**
   * Gives the state now, by the connected server, and then each newer one. A slow reader misses states that newer ones have replaced, and always
   * gets the newest. No state comes twice, and none is older than one before. `kind` shows whether there is a value: one that does not decode or
   * fit comes as `invalid` and does not end the iteration. Goes on over connection loss and lost sessions; finishes when `signal` aborts or the
   * client is closed. Leaves no watch at the servers.
   *
   * @throws TimeoutError if there is no first state in time; SharedValueInvalidError if `initial` does not fit; a refusal such as NoAuthError
   */
  watch(options: SharedWatchOptions = {}): AsyncIterableIterator<SharedState<Value>, void, undefined> {
    checkOptions(options, callOptionNames, { op: "watch", path: this.path });
    return stoppable(options.signal, (signal) => this.#watch({ signal, timeoutMs: options.timeoutMs }));
  }

  async *#watch(
    callOptions: CallOptions & { readonly signal: AbortSignal },
  ): AsyncGenerator<SharedState<Value>, void, undefined> {
    const context = { op: "watch", path: this.path, outcome: notApplied };
    const nodes = newerNodes(this.#client, this.path, callOptions.signal);
    // The signal ends `nodes` by itself.
    const first = await withDeadline({ timeoutMs: callOptions.timeoutMs }, context, () => nodes.next());
    if (first.done === true) return;
    yield await this.#stateOf(first.value, "watch");
    for await (const node of nodes) yield await this.#stateOf(node, "watch");
  }

  async #versionIn(node: Znode | undefined, op: string): Promise<SharedVersion<Value>> {
    return versionOf((await this.#typed.valueIn(node, op)).value, node);
  }

  async #stateOf(node: Znode | undefined, op: string): Promise<SharedState<Value>> {
    const reading = await this.#typed.read(node, op);
    this.#returned = stampOf(node);
    if (reading.kind === "value") return versionOf(reading.value, node);
    if (reading.kind === "missing") return { kind: "missing", ...stampOf(node) };
    return { kind: "invalid", error: this.#typed.refusal("what is stored is refused", reading, op), ...stampOf(node) };
  }

  #returning(state: SharedVersion<Value>): SharedVersion<Value> {
    this.#returned = { version: state.version, mzxid: state.mzxid };
    return state;
  }

  #newest(callOptions: CallOptions): Promise<Znode | undefined> {
    return asRead(readNewest(this.#client, this.path, callOptions));
  }

  #read(callOptions: CallOptions): Promise<Znode | undefined> {
    return asRead(readBase(this.#client, this.path, callOptions));
  }
}

/** Whether the version number of `current` already belonged to another write when `known` was read: the znode was recreated or restored since. */
function isReused(current: SharedStamp, known: SharedStamp | undefined): boolean {
  if (known === undefined || current.version < 0) return false;
  return current.version <= known.version && current.mzxid !== known.mzxid;
}

/** Marks the error of a read as not applied, because a read changes nothing. */
async function asRead<T>(reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (error) {
    throw asNotApplied(error);
  }
}

/** @throws InvalidArgumentError */
function checkVersion(version: number | undefined, path: string): void {
  if (version === undefined || (Number.isInteger(version) && version >= -1)) return;
  throw new InvalidArgumentError(`version ${String(version)} is not a whole number from -1 up`, { op: "set", path });
}

export interface SharedValueOptions<Value = unknown, Input = Value> {
  /** Converts the value to the znode's bytes. Default `"json"`. */
  readonly codec?: BuiltInCodecName | Codec<Value> | undefined;
  /**
   * A Standard Schema, such as one of zod, valibot or arktype. The value must fit it when it is written and when it is read. Default: any value
   * that the codec can write.
   */
  readonly schema?: StandardSchemaV1<Input, Value> | undefined;
  /** The value while the znode is missing or empty. It is not written by itself. Default: none, the value is missing then. */
  readonly initial?: Input | undefined;
  /** The ACL of a znode that must be made. Default the client's. */
  readonly acl?: readonly Acl[] | undefined;
}

const valueOptions: OptionNames<SharedValueOptions> = defineOptions({
  codec: true,
  schema: true,
  initial: true,
  acl: true,
});

export interface SharedSetOptions extends CallOptions {
  /**
   * Writes only over this version; -1: only if there is no znode. Default: writes over any state. A recreated znode uses the same numbers again: the
   * call rejects a number that may refer to the old znode until this object has returned a state of the new one. `compareAndSet()` is exact.
   */
  readonly version?: number | undefined;
}

const setOptions: OptionNames<SharedSetOptions> = defineCallOptions({ version: true, signal: true, timeoutMs: true });

export interface SharedWatchOptions extends CallOptions {
  /** Finishes the iteration. */
  readonly signal?: AbortSignal | undefined;
  /** The longest wait for the first state, milliseconds. Default: none. */
  readonly timeoutMs?: number | undefined;
}

/** The values before and after an update. */
export interface SharedUpdate<Value> {
  readonly before: SharedVersion<Value>;
  readonly after: SharedVersion<Value>;
}

export type SharedSwap<Value> =
  | { readonly swapped: true; readonly current: SharedVersion<Value> }
  /** Another value is there. Nothing was written. */
  | { readonly swapped: false; readonly current: SharedState<Value> };

/** Identifies the write that made a value. */
export interface SharedStamp {
  /** The znode's version; -1 while there is no znode. It starts again at 0 when the znode is deleted and made anew, but `mzxid` does not. */
  readonly version: number;
  /** The zxid of the write; 0n while there is no znode. */
  readonly mzxid: bigint;
}

/** A value, or the initial one if nothing is stored. Each reader gets its own copy. */
export interface SharedVersion<Value> extends SharedStamp {
  readonly kind: "value";
  readonly value: Value;
}

/** The znode is missing or empty, and there is no initial value. */
export interface SharedAbsence extends SharedStamp {
  readonly kind: "missing";
  readonly value?: undefined;
}

/** The znode holds data that does not decode, or does not fit the schema. */
export interface SharedInvalid extends SharedStamp {
  readonly kind: "invalid";
  readonly value?: undefined;
  readonly error: SharedValueInvalidError;
}

export type SharedState<Value> = SharedVersion<Value> | SharedAbsence | SharedInvalid;

function stampOf(node: { readonly stat: Stat } | undefined): SharedStamp {
  return { version: node?.stat.version ?? -1, mzxid: node?.stat.mzxid ?? 0n };
}

function versionOf<Value>(value: Value, node: { readonly stat: Stat } | undefined): SharedVersion<Value> {
  return { kind: "value", value, ...stampOf(node) };
}

/**
 * Gives the znode now, undefined if there is none, and then each newer state of it. It leaves out states that newer ones have replaced before
 * the reader came back. No state is older than one before, even if the connected server is behind. The exception is an ensemble that was set up
 * anew, whose zxids begin again. Goes on over connection loss and lost sessions, and finishes when the signal aborts or the client is closed.
 * Leaves no watch at the servers.
 */
async function* newerNodes(
  client: Client,
  path: string,
  signal: AbortSignal,
): AsyncGenerator<Znode | undefined, void, undefined> {
  // One more look shows the result of all events, however many there were.
  const watch = client.watch(path, { mode: "node", signal, bufferSize: 1 });
  const events = watch[Symbol.asyncIterator]();
  let told: { readonly node: Znode | undefined } | undefined;
  try {
    // A read before the watch is armed could miss a change.
    await watch.ready;
    do {
      const seen = await look(client, path, { newest: told?.node?.stat.mzxid, signal });
      if (seen === undefined || (told !== undefined && isSame(seen.node, told.node))) continue;
      told = seen;
      yield seen.node;
    } while ((await events.next()).done !== true);
  } catch (error) {
    if (client.state !== "closed") throw error;
  } finally {
    void watch.close();
  }
}

/** Undefined if the znode cannot be read now. The watch reports the gap when it can be. */
async function look(
  client: Client,
  path: string,
  { newest = -1n, signal }: { readonly newest: bigint | undefined; readonly signal: AbortSignal },
): Promise<{ readonly node: Znode | undefined } | undefined> {
  const callOptions = { signal, timeoutMs: Number.POSITIVE_INFINITY };
  try {
    const node = await ignoreNoNode(client.get(path, callOptions));
    if (node !== undefined && node.stat.mzxid >= newest) return { node };
    // A server that lags may not have the znode yet. After a sync it shows the newest state, but only in the session that synchronised it.
    return { node: await readNewest(client.session, path, callOptions) };
  } catch (error) {
    if (isPassing(error)) return undefined;
    throw error;
  }
}

/** Two ensembles, one set up in place of the other, may give the same zxids. The time distinguishes them. */
function isSame(one: Znode | undefined, other: Znode | undefined): boolean {
  return one?.stat.mzxid === other?.stat.mzxid && one?.stat.mtime === other?.stat.mtime;
}

/** Whether the error may pass. A server without a quorum only serves reads, and does not know the newest state. */
function isPassing(error: unknown): boolean {
  return isConnectionOrSessionLoss(error) || error instanceof NotReadOnlyError;
}

/** A value does not fit: either the znode's data, or a new value that was refused before anything was sent. */
export class SharedValueInvalidError extends InvalidValueError {
  static override readonly name: string = "SharedValueInvalidError";
  readonly code = "SHARED_VALUE_INVALID";
}
