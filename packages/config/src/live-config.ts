import {
  type CachedNode,
  type Client,
  ClosedError,
  type Logger,
  NoAuthError,
  type NodeCache,
  TimeoutError,
  type TreeCache,
} from "@quorate/core";
import {
  type DecodeResult,
  guarded,
  type Invalid,
  type InvalidReason,
  isPromise,
  LatestValue,
  type MaybePromise,
  onceAborted,
  stoppable,
  timers,
  unknownStat,
  type ValueIssue,
  wallClockMs,
  withDeadlineSignal,
} from "@quorate/core/internal";
import { type CallOptions } from "@quorate/core/recipe";
import { ConfigInvalidError, type ConfigSnapshotError } from "./errors.ts";
import { type Binding, type Snapshot, SnapshotFile, type SnapshotNode } from "./snapshot.ts";
import { sharedValue } from "./values.ts";

const noAuthCode = -102;

/** The parts that turn the caches' content into one kind of configuration. */
export interface LiveConfigOptions<Value, From extends Origin> {
  readonly client: Client;
  readonly binding: Binding;
  readonly snapshotFile: string | undefined;
  openCaches(signal: AbortSignal): Promise<readonly (NodeCache | TreeCache)[]>;
  /** Whether all caches must show the same moment. */
  readonly needsSettled: boolean;
  /** The state that the caches hold now. */
  state(): ConfigState<Value, From>;
  fromSnapshot(snapshot: Snapshot, ageMs: number): ConfigState<Value, From>;
  /** The value while the servers have none. */
  readonly standIn: { readonly value: Value; readonly from: From } | undefined;
}

/**
 * One configuration, kept up to date: follows the caches, publishes valid values, keeps and saves the last one, and reports all events. It reads
 * states one after the other, and only the newest one waits. So however many changes come, and however slow an asynchronous schema is, the last
 * one gets through and no queue grows.
 */
export class LiveConfig<Value, From extends Origin & { readonly version?: number }> {
  readonly events: Listeners<ConfigEvents<Published<Value, From>>>;
  invalid: InvalidConfig | undefined;
  isMissing = false;
  unreadable: readonly string[] = [];
  snapshotError: ConfigSnapshotError | undefined;
  readonly #options: LiveConfigOptions<Value, From>;
  readonly #latest: LatestValue<Published<Value, From> | undefined> = new LatestValue<
    Published<Value, From> | undefined
  >(undefined);
  readonly #snapshotFile: SnapshotFile | undefined;
  readonly #stop = new AbortController();
  readonly #changes = new LatestValue(0);
  #caches: readonly (NodeCache | TreeCache)[] | undefined;
  #isBehind = false;
  #isOutdated = false;
  /** The key of the newest state. */
  #offered: string | undefined;
  #next: ConfigState<Value, From> | undefined;
  #isReading = false;
  readonly #awaitingRead: (() => void)[] = [];
  #following: Promise<void> = Promise.resolve();
  #failure: Error | undefined;
  #isEnded = false;
  /** The reason why there is no value yet, though the servers have answered. */
  #lack: string | undefined;
  #snapshot: Published<Value, From> | undefined;
  #loadedAtMs = 0;
  #awayAtMs: number | undefined;
  #settleOpening: { resolve(): void; reject(error: Error): void } | undefined;

  constructor(options: LiveConfigOptions<Value, From>) {
    this.#options = options;
    this.events = new Listeners(options.client.logger);
    const { snapshotFile, binding } = options;
    this.#snapshotFile =
      snapshotFile === undefined
        ? undefined
        : new SnapshotFile(snapshotFile, binding, (error) => this.#snapshotFailed(error));
  }

  get version(): Published<Value, From> {
    return this.#latest.value as Published<Value, From>;
  }

  get caches(): readonly (NodeCache | TreeCache)[] {
    return this.#caches ?? [];
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  get isStale(): boolean {
    return (
      this.#isEnded ||
      this.#isOutdated ||
      this.version.stale ||
      this.#caches === undefined ||
      this.#caches.some((cache) => cache.stale)
    );
  }

  get ageMs(): number {
    if (!this.isStale) return 0;
    const now = timers.performance.now();
    if (this.version.stale) return this.version.ageMs + now - this.#loadedAtMs;
    return now - (this.#awayAtMs ?? now);
  }

  /** Resolves with the first value. Rejects if there will be none, or none in time; nothing is left behind then. */
  async open(callOptions: CallOptions, snapshotAfterMs: number): Promise<void> {
    // This comes before the time counts: a slow disk must not hide a value that is at hand.
    const snapshot = await this.#snapshotFile?.read();
    try {
      await withDeadlineSignal(callOptions, { op: "open", path: this.#path }, () =>
        this.#open(snapshot, snapshotAfterMs),
      );
    } catch (error) {
      if (error instanceof TimeoutError) this.#serveSnapshot();
      if (error instanceof TimeoutError && this.#latest.value !== undefined) return;
      await this.close();
      if (!(error instanceof TimeoutError) || this.#lack === undefined) throw error;
      const { op, path, outcome } = error;
      throw new TimeoutError(`${error.message}: ${this.#lack}`, { op, path, outcome });
    }
  }

  /** Gives the version now and each newer one. If they come faster than the reader reads, gives the newest. */
  watch(signal: AbortSignal | undefined): AsyncIterableIterator<Published<Value, From>, void, undefined> {
    return stoppable(signal, (stopped) => this.#versions(stopped));
  }

  /**
   * Resolves when writes from before this call are published, or cannot be had now.
   *
   * @param isHeld whether the caches hold the write, or something newer
   */
  async caughtUp(isHeld: () => boolean, signal: AbortSignal | undefined): Promise<void> {
    const stop = new AbortController();
    const unfollow = onceAborted(signal, () => stop.abort());
    try {
      await Promise.race([this.#digested(isHeld), this.#away(stop.signal)]);
    } finally {
      unfollow();
      stop.abort();
    }
  }

  async close(): Promise<void> {
    if (!this.#isEnded && this.#latest.value !== undefined && !this.isStale) this.#snapshotFile?.confirm();
    this.#end();
    this.#stop.abort();
    await Promise.all(this.caches.map((cache) => cache.close()));
    await this.#following;
    await this.#snapshotFile?.settled();
  }

  get #path(): string {
    return this.#options.binding.paths[0] as string;
  }

  async #open(snapshot: Snapshot | undefined, snapshotAfterMs: number): Promise<void> {
    if (snapshot !== undefined) await this.#loadSnapshot(snapshot);
    const opened = new Promise<void>((resolve, reject) => {
      this.#settleOpening = { resolve, reject };
    });
    const timer = timers.setTimeout(() => this.#serveSnapshot(), snapshotAfterMs);
    this.#following = this.#follow();
    void this.#watchConnection();
    try {
      await opened;
    } finally {
      timers.clearTimeout(timer);
      this.#settleOpening = undefined;
    }
  }

  async #loadSnapshot(snapshot: Snapshot): Promise<void> {
    const { standIn } = this.#options;
    this.#loadedAtMs = timers.performance.now();
    const ageMs = Math.max(0, wallClockMs() - snapshot.savedAtMs);
    const state = this.#options.fromSnapshot(snapshot, ageMs);
    const reading = await state.read();
    const version =
      reading.kind === "missing"
        ? standIn && publishable(standIn.value, { ...standIn.from, stale: true, ageMs })
        : reading.kind === "value"
          ? publishable(reading.value, state.from)
          : reading;
    if (version?.kind === "invalid") this.#snapshotFile?.report(`is ignored: ${version.issues[0]?.message}`);
    else this.#snapshot = version?.value;
  }

  #serveSnapshot(): void {
    if (this.#snapshot === undefined || this.#latest.value !== undefined) return;
    const { ageMs } = this.#snapshot;
    this.#options.client.logger.warn(`config ${this.#path} is served from its snapshot`, { ageMs });
    this.#publish(this.#snapshot);
  }

  async #follow(): Promise<void> {
    try {
      const caches = await this.#options.openCaches(this.#stop.signal);
      this.#caches = caches;
      const reading = caches.map((cache) => this.#read(cache));
      if (this.#options.needsSettled) void this.#offerSettled(caches);
      else this.#offer();
      await Promise.all(reading);
    } catch (error) {
      if (!this.#stop.signal.aborted) this.#fail(error as Error);
    }
    this.#end();
  }

  async #read(cache: NodeCache | TreeCache): Promise<void> {
    for await (const _ of cache.changes()) {
      if (this.#options.needsSettled) {
        this.#isBehind = true;
        this.#changes.set(this.#changes.value + 1);
      } else this.#offer();
    }
  }

  async #offerSettled(caches: readonly (NodeCache | TreeCache)[]): Promise<void> {
    for await (const _ of this.#changes.follow(this.#stop.signal)) {
      await allSettled(caches);
      this.#isBehind = false;
      this.#offer();
    }
  }

  #offer(): void {
    const state = this.#options.state();
    const { unreadable = [], standing = "whole" } = state;
    this.#setUnreadable(unreadable, standing !== "whole");
    if (standing === "unknown") return this.#conceal();
    if (state.key === this.#offered) return;
    this.#offered = state.key;
    this.#next = state;
    if (!this.#isReading) this.#readOn();
  }

  #readOn(): void {
    while (this.#next !== undefined && !this.#isEnded) {
      const state = this.#next;
      this.#next = undefined;
      const reading = state.read();
      if (isPromise(reading)) {
        this.#isReading = true;
        void reading.then((done) => {
          this.#isReading = false;
          this.#conclude(state, done);
          this.#readOn();
        });
        return;
      }
      this.#conclude(state, reading);
    }
    this.#tellRead();
  }

  #tellRead(): void {
    for (const resolve of this.#awaitingRead.splice(0)) resolve();
  }

  #setUnreadable(paths: readonly string[], isOutdated: boolean): void {
    const isNews = this.unreadable.length === 0 && paths.length > 0;
    // Until now the held value was the newest, as far as is known.
    const wasCurrent = this.#latest.value !== undefined && !this.isStale;
    if (isOutdated && wasCurrent) this.#awayAtMs = timers.performance.now();
    this.#isOutdated = isOutdated;
    this.unreadable = paths;
    if (!isNews) return;
    const consequence = isOutdated ? "what was known of it stays, and is stale" : "it is left out";
    this.#options.client.logger.warn(`config ${this.#path}: ${paths[0]} may not be read by its ACL: ${consequence}`);
    this.events.emit("unreadable", { paths });
  }

  /** The znode exists but may not be read, so neither the default nor a missing znode would be the truth. */
  #conceal(): void {
    this.isMissing = false;
    this.#serveSnapshot();
    this.#settleOpening?.reject(new NoAuthError(noAuthCode, { op: "open", path: this.unreadable[0] }));
  }

  async #digested(isHeld: () => boolean): Promise<void> {
    await allSettled(this.caches);
    if (!isHeld() && !this.#isEnded) {
      // With one-shot watches, the caches learn of a write only when they read its path again. They sent that read when the write was answered, so
      // the answer to this later request comes after it. If this request fails, nothing newer can be had now.
      await this.#options.client.exists(this.#path).catch(() => {});
      await allSettled(this.caches);
    }
    do await nextTurn();
    while (this.#isBehind && !this.#isEnded);
    if (this.#isReading) await new Promise<void>((resolve) => this.#awaitingRead.push(resolve));
  }

  async #away(signal: AbortSignal): Promise<void> {
    for await (const state of this.#options.client.states({ signal })) if (state !== "connected") return;
  }

  async *#versions(signal: AbortSignal): AsyncGenerator<Published<Value, From>, void, undefined> {
    for await (const version of this.#latest.follow(signal)) if (version !== undefined) yield version;
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Records until when the held value was the newest. */
  async #watchConnection(): Promise<void> {
    let wasConnected = false;
    for await (const state of this.#options.client.states({ signal: this.#stop.signal })) {
      if (wasConnected && state !== "connected" && !this.#isOutdated) {
        this.#awayAtMs = timers.performance.now();
        if (this.#latest.value?.stale === false) this.#snapshotFile?.confirm();
      }
      wasConnected = state === "connected";
    }
  }

  #publish(version: Published<Value, From>): void {
    if (this.#isEnded) return;
    // It has served, or never will.
    this.#snapshot = undefined;
    this.#latest.set(version);
    this.#settleOpening?.resolve();
    this.events.emit("change", version);
  }

  #conclude({ from, nodes }: ConfigState<Value, From>, read: DecodeResult<Value>): void {
    if (this.#isEnded) return;
    const reading = read.kind === "value" ? publishable(read.value, from) : read;
    if (reading.kind === "value") this.#publish(reading.value);
    this.isMissing = reading.kind === "missing";
    if (!this.isMissing) this.#lack = undefined;
    if (reading.kind === "invalid") return this.#refuse(reading, from);
    this.invalid = undefined;
    if (reading.kind === "value") return this.#snapshotFile?.save(nodes);
    const { standIn } = this.#options;
    if (standIn === undefined) {
      this.events.emit("missing", { path: this.#path });
      this.#serveSnapshot();
      return this.#waitFor(nodes.length === 0 ? "no such znode" : "there is nothing in the znode");
    }
    const byDefault = publishable(standIn.value, standIn.from);
    if (byDefault.kind === "invalid") return this.#refuse(byDefault, standIn.from);
    this.#publish(byDefault.value);
    this.#snapshotFile?.save([]);
  }

  #waitFor(lack: string): void {
    if (this.#latest.value !== undefined || lack === this.#lack) return;
    this.#lack = lack;
    this.#options.client.logger.warn(`config ${this.#path}: ${lack}; waits for it, as there is no default`);
  }

  #refuse({ reason, issues }: Invalid, { version = -1, mzxid, time }: From): void {
    this.invalid = { reason, issues, version, mzxid, time };
    this.#options.client.logger.warn(`config ${this.#path}: an invalid change is ignored`, this.invalid);
    this.events.emit("invalid", this.invalid);
    this.#serveSnapshot();
    this.#settleOpening?.reject(
      new ConfigInvalidError(`config ${this.#path} is invalid`, this.invalid, { op: "open", path: this.#path }),
    );
  }

  #fail(error: Error): void {
    if (this.#latest.value === undefined) return this.#settleOpening?.reject(error);
    if (error instanceof ClosedError) return;
    this.#failure = error;
    this.#options.client.logger.error(`config ${this.#path} is not followed any more`, { error });
    this.events.emit("failed", error);
  }

  #snapshotFailed(error: ConfigSnapshotError): void {
    this.snapshotError = error;
    this.#options.client.logger.warn(error.message, { error });
    this.events.emit("snapshotError", error);
  }

  #end(): void {
    this.#isEnded = true;
    this.#awayAtMs ??= timers.performance.now();
    this.#next = undefined;
    this.#latest.end();
    this.#tellRead();
    this.#changes.end();
    this.#settleOpening?.reject(
      new ClosedError(`open ${this.#path}: closed before there was a value`, { op: "open", path: this.#path }),
    );
  }
}

/** The events of a configuration, for `on()`. */
export interface ConfigEvents<Version> {
  /** A new version; also the first from ZooKeeper after one from a snapshot. */
  readonly change: Version;
  /** A change that did not reach the application; the last good value stays. */
  readonly invalid: InvalidConfig;
  /** The znode is missing or empty now, and there is no default: the last good value stays. */
  readonly missing: { readonly path: string };
  /** A znode exists but may not be read. Data that was read before stays, and is stale. Comes once, until all znodes may be read again. */
  readonly unreadable: { readonly paths: readonly string[] };
  /** The snapshot file could not be used or written. */
  readonly snapshotError: ConfigSnapshotError;
  /** The servers refused to go on (such as by an ACL): the last good value stays, and nothing newer comes. */
  readonly failed: Error;
}

/** Typed events. If a listener fails, that is logged, and the others are still called. */
export class Listeners<Events extends object> {
  readonly #logger: Logger;
  readonly #listeners = new Map<keyof Events, Set<(event: never) => void>>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** @returns a function that removes the listener */
  on<Type extends keyof Events>(type: Type, listener: (event: Events[Type]) => void): () => void {
    const listeners = this.#listeners.get(type) ?? new Set();
    this.#listeners.set(type, listeners.add(listener));
    return () => this.off(type, listener);
  }

  off<Type extends keyof Events>(type: Type, listener: (event: Events[Type]) => void): void {
    this.#listeners.get(type)?.delete(listener);
  }

  emit<Type extends keyof Events>(type: Type, event: Events[Type]): void {
    for (const listener of [...(this.#listeners.get(type) ?? [])]) {
      const call = (): void => (listener as (event: Events[Type]) => void)(event);
      guarded(this.#logger, `a listener of "${String(type)}"`, call, () => {});
    }
  }
}

/** Whether an unreadable znode could be read before. */
export function wasRead({ stat }: CachedNode): boolean {
  return stat.czxid !== unknownStat.czxid;
}

/** Lets the program handle all events that have arrived. */
function nextTurn(): Promise<void> {
  return new Promise<void>((resolve) => timers.setImmediate(resolve));
}

/** Resolves when none of the caches has anything pending. Then they show one moment together. */
async function allSettled(caches: readonly (NodeCache | TreeCache)[]): Promise<void> {
  do {
    for (const cache of caches) await cache.settled();
  } while (caches.some((cache) => cache.pending));
}

/** A value that is ready for all readers. */
export type Published<Value, From extends Origin> = From & { readonly value: Value };

/** A state of the server, or of the snapshot, that waits to be read. */
export interface ConfigState<Value, From extends Origin> {
  /** Never throws or rejects. */
  read(): MaybePromise<DecodeResult<Value>>;
  readonly from: From;
  /** Stays the same as long as nothing has changed. */
  readonly key: string;
  readonly nodes: readonly SnapshotNode[];
  /** Paths of the znodes that exist but may not be read. Default none. */
  readonly unreadable?: readonly string[];
  /**
   * How complete the state is without those znodes. Default `whole`.
   *
   * - `whole`: it is the server's state, without znodes that could never be read.
   * - `outdated`: parts of it are from the last successful read.
   * - `unknown`: nothing is certain, not even that there is nothing.
   */
  readonly standing?: "whole" | "outdated" | "unknown";
}

export function published<Value, From extends Origin>(value: Value, from: From): Published<Value, From> {
  const version = Object.defineProperty({ ...from }, "value", sharedValue(value));
  return Object.freeze(version) as Published<Value, From>;
}

/** Copying fails on a value whose getter throws, or that a schema has nested too deeply. */
function publishable<Value, From extends Origin>(
  value: Value,
  from: From,
): Exclude<DecodeResult<Published<Value, From>>, { readonly kind: "missing" }> {
  try {
    return { kind: "value", value: published(value, from) };
  } catch {
    return { kind: "invalid", reason: "undecodable", issues: [{ message: "cannot be copied", path: [] }] };
  }
}

/**
 * The origin of a value.
 *
 * - `server`: read from ZooKeeper.
 * - `snapshot`: from the snapshot file, until ZooKeeper answers.
 * - `default`: the znode is missing or empty.
 */
export type ConfigSource = "server" | "snapshot" | "default";

/** The known facts about a value besides the value. */
export interface Origin {
  readonly source: ConfigSource;
  /** The zxid of the write that made it; 0n for a default. */
  readonly mzxid: bigint;
  /** The time of the write, by the server's clock; undefined for a default. */
  readonly time: Date | undefined;
  /** Whether it is from the snapshot file, because the server's state has not arrived yet. */
  readonly stale: boolean;
  /** The age of a stale value when it was loaded: the time since it was last known to be the newest, milliseconds. 0 if it is not stale. */
  readonly ageMs: number;
}

/** A change that never reached the application: it cannot be decoded, or does not fit the schema. */
export interface InvalidConfig {
  readonly reason: InvalidReason;
  /** The reasons. They show no values. */
  readonly issues: readonly ValueIssue[];
  /** The version of the znode. For a tree, that of its newest znode. */
  readonly version: number;
  readonly mzxid: bigint;
  readonly time: Date | undefined;
}
