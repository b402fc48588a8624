import { BadVersionError, type Client, ClosedError, NoNodeError, type Znode } from "@quorate/core";
import {
  asNotApplied,
  type EncodedValue,
  ErrorCode,
  isSameWrite,
  peekState,
  quorumRead,
  readBase,
  timers,
  type Write,
} from "@quorate/core/internal";
import { type CallOptions, TypedValue, withDeadline } from "@quorate/core/recipe";
import type { Syntax } from "../editing/syntax.ts";
import { ConfigInvalidError } from "../errors.ts";
import { HistoryStore, type VersionReference } from "../history/store.ts";
import { LiveConfig } from "../live/live-config.ts";
import { type ConfigVersion, type NodeOrigin, nodesIn, originOf } from "../live/node-state.ts";
import { published } from "../live/state.ts";
import { dateOf } from "../values.ts";
import {
  type Expected,
  type ExpectedVersion,
  expectedVersion,
  hasVersion,
  type RollbackOptions,
  type SetOptions,
} from "./expected-version.ts";
import { type Changed, planEdit, planUpdate } from "./plan-update.ts";

export interface ConfigWriterOptions<Value> {
  readonly client: Client;
  readonly typed: TypedValue<Value, ConfigInvalidError>;
  /** The same znode without the schema. */
  readonly untyped: TypedValue<unknown, ConfigInvalidError>;
  /** The syntax for in-place edits, if the codec has one. */
  readonly syntax: Syntax | undefined;
  readonly live: LiveConfig<Value, NodeOrigin>;
  readonly author: string | undefined;
  readonly history: HistoryStore | undefined;
}

/** Starts an attempt of a compare-and-set: reads the znode, and returns a function that writes conditionally on it. */
type Load<Value> = (
  write: Write,
  inner: CallOptions,
  conflicts: number,
) => Promise<{
  readonly node: Znode | undefined;
  readonly write: (written: EncodedValue<Value>, isUnconditional?: boolean) => Promise<Changed<Value> | undefined>;
  readonly inner: CallOptions;
}>;

/** One call of `update()` or `edit()`. It runs the compare-and-set loop at most twice. */
interface UpdateCall extends CallOptions {
  readonly op: "update" | "edit";
  readonly change: (draft: never) => unknown;
  /** When `timeoutMs` ends, on the clock of `performance.now()`. */
  readonly deadline: number;
  /** The znode on which a first attempt failed to compute its change. Set by `#attemptUpdate()`. */
  failedDraft?: { readonly node: Znode | undefined };
  /**
   * Whether a quorum sync covers all writes before this call; a history syncs when it loads. A check of each draft
   * could starve while another client keeps writing.
   */
  hasSynced: boolean;
}

/** How long a failed change waits to learn whether its draft was out of date. */
const maxRecheckMs = 1_000;

/** Writes the znode of a `ConfigWatcher` by compare-and-set, and waits until the watcher has seen each write. */
export class ConfigWriter<Value, Input> {
  readonly #options: ConfigWriterOptions<Value>;
  readonly #path: string;
  /** The number of unfinished calls of `set()`, `update()` and `edit()`. */
  #writers = 0;
  #hasWarnedOfGuess = false;
  /** The write that the caller probably means by a version number. */
  #lastReturned: Pick<ExpectedVersion, "version" | "mzxid"> | undefined;

  constructor(options: ConfigWriterOptions<Value>) {
    this.#options = options;
    this.#path = options.typed.path;
  }

  update(op: UpdateCall["op"], change: UpdateCall["change"], options: CallOptions): Promise<ConfigVersion<Value>> {
    // `typed.change()` rejects invalid options.
    const { signal, timeoutMs } = options ?? {};
    const deadline = timers.performance.now() + (timeoutMs ?? Infinity);
    const call = { op, change, signal, timeoutMs, deadline, hasSynced: this.#options.history !== undefined };
    return this.#runUpdate(call, options).catch((error: unknown) => this.#rerunIfDraftWasOutdated(call, error));
  }

  #runUpdate(call: UpdateCall, limits: CallOptions): Promise<ConfigVersion<Value>> {
    return this.#change(call.op, limits, (load) =>
      this.#options.typed.change(call.op, limits, (...attempt) => this.#attemptUpdate(call, load, ...attempt)),
    );
  }

  /** Resolves with undefined if the draft was out of date, so that the compare-and-set loop retries. */
  async #attemptUpdate(call: UpdateCall, load: Load<Value>, send: Write, inner: CallOptions, conflicts: number) {
    const { typed, untyped, syntax } = this.#options;
    const { op, change } = call;
    // An outdated draft counts as one conflict, so that the cache is not used again.
    const { node, write } = await load(send, inner, call.failedDraft === undefined ? conflicts : 1);
    const planning =
      op === "edit" ? planEdit(typed, untyped, syntax, node, change) : planUpdate(typed, syntax, node, change);
    const planned = await planning.catch((error: unknown) => {
      if (conflicts === 0) call.failedDraft = { node };
      throw error;
    });
    if (planned.kind === "write") {
      // Before the write, which may be applied even if the call rejects.
      if (planned.isGuess === true) this.#warnOfGuess();
      return write(planned.written);
    }
    // Without a write, no version conflict reveals that the cached znode is out of date.
    if (call.hasSynced || !(await this.#isOutdated(node, inner))) return planned;
    call.hasSynced = true;
    return undefined;
  }

  /** Runs outside the compare-and-set loop: in an outage, the check must neither delay other calls nor replace `error`. */
  async #rerunIfDraftWasOutdated(call: UpdateCall, error: unknown): Promise<ConfigVersion<Value>> {
    const { signal, timeoutMs, deadline, failedDraft } = call;
    const leftMs = (): number => Math.max(0, deadline - timers.performance.now());
    const limits = { signal, timeoutMs: Math.min(maxRecheckMs, leftMs() / 2) };
    if (failedDraft === undefined || !(await this.#isOutdated(failedDraft.node, limits).catch(() => false)))
      throw error;
    return this.#runUpdate(call, { signal, timeoutMs: timeoutMs && Math.ceil(leftMs()) });
  }

  /** The connected server may lag too, so this is a quorum read. */
  async #isOutdated(node: Znode | undefined, limits: CallOptions): Promise<boolean> {
    const { client } = this.#options;
    const stat = await withDeadline(limits, { op: "exists", path: this.#path, client }, (inner) =>
      quorumRead(client, this.#path, inner, () => client.exists(this.#path, inner)),
    ).catch((error: unknown) => Promise.reject(asNotApplied(error)));
    return !isSameWrite(stat, node?.stat);
  }

  #warnOfGuess(): void {
    if (this.#hasWarnedOfGuess) return;
    this.#hasWarnedOfGuess = true;
    const guess = "update() had to guess which object keeps the keys that the schema strips";
    this.#options.client.logger.warn(`config ${this.#path}: ${guess}; use edit()`);
  }

  async set(value: Input, options: SetOptions): Promise<ConfigVersion<Value>> {
    const { signal, timeoutMs } = options;
    const { typed } = this.#options;
    this.#assertOpen("set");
    let expected = expectedVersion(options, { op: "set", path: this.#path });
    if (expected !== undefined && expected.version === this.#lastReturned?.version) {
      expected = { version: expected.version, time: expected.time, mzxid: expected.mzxid ?? this.#lastReturned?.mzxid };
      // Only once: a caller that reads the number from the server after a conflict must be able to succeed.
      this.#lastReturned = undefined;
    }
    return this.#change("set", { signal, timeoutMs }, (load) =>
      typed.set(value, { signal, timeoutMs }, async (written, ...attempt) => {
        const { node, write, inner } = await load(...attempt);
        if (expected !== undefined) {
          if (node === undefined || !hasVersion(node.stat, expected))
            return this.#rejectUnlessNewer("set", expected, inner);
          // After a conflict, a recreated znode with the same number must not match.
          expected = { version: node.stat.version, mzxid: node.stat.mzxid, time: dateOf(node.stat.mtime) };
        }
        await typed.assertKeepsEntries(node, value, written, "set");
        return write(written, expected === undefined);
      }),
    );
  }

  async rollback(
    history: HistoryStore,
    version: VersionReference,
    options: RollbackOptions,
  ): Promise<ConfigVersion<Value>> {
    this.#assertOpen("rollback");
    const { typed } = this.#options;
    const limits = { signal: options.signal, timeoutMs: options.timeoutMs };
    const expected = expectedVersion(options, { op: "rollback", path: this.#path });
    const startedAt = timers.performance.now();
    const changed = await typed.change<Changed<Value>>("rollback", limits, async (write, inner, conflicts) => {
      const base = await history.loadForWrite(inner, conflicts);
      if (expected !== undefined && (base.node === undefined || !hasVersion(base.node.stat, expected))) {
        return this.#rejectUnlessNewer("rollback", expected, inner);
      }
      const { data, mzxid, isNewest } = await history.find(base, version, inner);
      const result = await typed.format.read(data);
      if (result.kind === "missing") throw history.notKept(version);
      if (result.kind === "invalid") throw typed.invalidError("the requested version is invalid", result, "rollback");
      const { value } = result;
      if (isNewest && base.node !== undefined) return { value, stat: base.node.stat };
      if (await history.isOutdated(base, inner)) return undefined;
      const stat = await write(base.node, data, { transaction: history.transactionOver(base, inner, mzxid) });
      return stat && { value, stat };
    });
    return this.#finished(changed, options, startedAt);
  }

  /**
   * The cache and the connected server may be older than the version that the caller knows. If so, resolves for a
   * retry.
   *
   * @throws BadVersionError, NoNodeError
   */
  async #rejectUnlessNewer(op: string, expected: Expected, options: CallOptions): Promise<undefined> {
    const { client } = this.#options;
    const context = { op, path: this.#path };
    const stat = await quorumRead(client, this.#path, options, () => client.exists(this.#path, options));
    if (stat === undefined) throw new NoNodeError(ErrorCode.NO_NODE, context);
    if (!hasVersion(stat, expected)) throw new BadVersionError(ErrorCode.BAD_VERSION, context);
    return undefined;
  }

  /** Records a version that the caller receives, and may pass to `set()` by its number. */
  recordReturned<Version extends ExpectedVersion>(version: Version): Version {
    this.#lastReturned = version;
    return version;
  }

  /** Runs a compare-and-set loop, and waits until the watcher has seen its write. */
  async #change(
    op: string,
    callOptions: CallOptions,
    loop: (load: Load<Value>) => Promise<Changed<Value>>,
  ): Promise<ConfigVersion<Value>> {
    this.#assertOpen(op);
    const { history } = this.#options;
    // The cache does not have the writes of concurrent calls yet.
    const isAlone = this.#writers++ === 0;
    const startedAt = timers.performance.now();
    const load: Load<Value> = async (write, inner, conflicts) => {
      const base = await history?.loadForWrite(inner, conflicts);
      const node = base === undefined ? await this.#znode(conflicts === 0 && isAlone, inner) : base.node;
      return {
        node,
        inner,
        write: async ({ data, value }, isUnconditional = false) => {
          if (base !== undefined && (await history?.isOutdated(base, inner))) return undefined;
          const stat = await write(node, data, {
            isIdempotent: isUnconditional,
            // The index of a history depends on the base.
            isUnconditional: isUnconditional && base === undefined,
            transaction: base && history?.transactionOver(base, inner),
          });
          return stat && { value, stat };
        },
      };
    };
    try {
      return await this.#finished(await loop(load), callOptions, startedAt);
    } finally {
      this.#writers--;
    }
  }

  /** Uses the cached znode to save a read. If it is out of date, the write fails with a version conflict. */
  async #znode(mayBeCached: boolean, callOptions: CallOptions): Promise<Znode | undefined> {
    const { client, live } = this.#options;
    if (mayBeCached && !live.isStale) return nodesIn(live.caches)[0];
    return readBase(client, this.#path, callOptions);
  }

  /**
   * Resolves when `value` is the written value or a newer one. The write has succeeded, so a timeout only ends this
   * wait.
   */
  async #finished(
    { value, stat }: Changed<Value>,
    { signal, timeoutMs }: CallOptions,
    startedAt: number,
  ): Promise<ConfigVersion<Value>> {
    const { live, history, author } = this.#options;
    const isCached = (): boolean => (nodesIn(live.caches)[0]?.stat.mzxid ?? -1n) >= stat.mzxid;
    const leftMs = timeoutMs === undefined ? undefined : startedAt + timeoutMs - timers.performance.now();
    await live.caughtUp(isCached, { signal, timeoutMs: leftMs });
    return this.recordReturned(published(value, originOf(stat, history && author)));
  }

  #assertOpen(op: string): void {
    const { client, live } = this.#options;
    if (live.isEnded || peekState(client) === "closed") {
      throw new ClosedError(`${op} ${this.#path}: the config watcher is closed`, {
        op,
        path: this.#path,
        outcome: "not-applied",
      });
    }
  }
}
