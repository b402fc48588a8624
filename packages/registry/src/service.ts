import {
  type CacheChange,
  type CachedNode,
  type ChildrenCache,
  type Client,
  ClosedError,
  InvalidArgumentError,
  type Logger,
  type RandomSource,
} from "@quorate/core";
import {
  checkOptions,
  defineCallOptions,
  type OptionNames,
  onAbort,
  signalOptionNames,
  stoppable,
  timers,
} from "@quorate/core/internal";
import { type CallOptions, type ErrorContext, withDeadline } from "@quorate/core/recipe";
import {
  decodeInstance,
  InvalidEntryError,
  NoInstanceError,
  type PayloadSchema,
  type ResolveOptions,
  resolve,
} from "./entry.ts";
import {
  type CallOutcome,
  type Enabled,
  type InstanceFilter,
  isWanted,
  Picker,
  type PickOptions,
  pickOptions,
  type ResolvedEjectionPolicy,
  TrackRecords,
} from "./picker.ts";
import type { ServiceInstance } from "./service-instance.ts";
import type { Strategy } from "./strategies.ts";

const waitOptions: OptionNames<CallOptions & { readonly atLeast?: number }> = defineCallOptions({
  atLeast: true,
  signal: true,
  timeoutMs: true,
});

export interface ServiceOptions<Payload> {
  readonly name: string;
  readonly path: string;
  readonly shared: SharedCache;
  readonly entries: Entries<Payload>;
  readonly strategy: Strategy<Payload>;
  readonly ejection: ResolvedEjectionPolicy | undefined;
  readonly random: RandomSource;
  readonly logger: Logger;
  onClose(service: AsyncDisposable): void;
}

/** The data derived from one revision of the cache. */
interface View<Payload> {
  readonly revision: number;
  readonly instances: readonly ServiceInstance<Payload>[];
  readonly invalid: readonly InvalidEntry[];
  readonly enabled: Enabled<Payload>;
}

/**
 * One discovered service: its instances, always current, read without a round trip. While ZooKeeper is away, the last known view serves.
 * `ServiceRegistry.discover()` makes it.
 */
export class Service<Payload = unknown> implements AsyncDisposable {
  readonly name: string;
  readonly #options: ServiceOptions<Payload>;
  readonly #cache: ChildrenCache;
  readonly #records: TrackRecords;
  readonly #picker: Picker<Payload>;
  readonly #stop = new AbortController();
  #view: View<Payload> | undefined;
  /** The calls of `waitFor()`, each with a function that checks the view. */
  readonly #waiters = new Set<() => void>();
  /** Set once the service is no longer followed. */
  #end: { readonly error?: Error } | undefined;

  /** Use `ServiceRegistry.discover()`. */
  constructor(options: ServiceOptions<Payload>) {
    this.name = options.name;
    this.#options = options;
    this.#cache = options.shared.cache;
    this.#records = new TrackRecords(options.ejection);
    this.#picker = new Picker({ ...options, records: this.#records });
    void this.#follow();
  }

  /** All registered instances that pass the filter, in no particular order. Drained and ejected ones are included. */
  get instances(): readonly ServiceInstance<Payload>[] {
    return this.#current.instances;
  }

  /** Invalid entries, which are left out of the instances. */
  get invalid(): readonly InvalidEntry[] {
    return this.#current.invalid;
  }

  /**
   * Whether the view may be out of date by more than the changes that are on their way just now. This is so while no server is connected, until
   * everything has been compared after that, and for good after `close()`.
   */
  get stale(): boolean {
    return this.#stop.signal.aborted || this.#cache.stale;
  }

  /**
   * Picks one of the enabled instances, by the strategy; undefined if there is none. It leaves out ejected ones, unless nothing else passes the
   * filter of this pick. The pick counts as a call until it is reported.
   */
  pick(options: PickOptions<Payload> = {}): ServiceInstance<Payload> | undefined {
    checkOptions(options, pickOptions, { op: "pick", path: this.#options.path });
    return this.#picker.pick(this.#current.enabled, options);
  }

  /**
   * Reports the result of a call. Instances that fail again and again are ejected for a while, by the ejection policy.
   *
   * @throws InvalidArgumentError
   */
  report(instance: Pick<ServiceInstance, "path">, outcome: CallOutcome): void {
    if (outcome !== "success" && outcome !== "failure" && outcome !== "cancelled") {
      const message = `outcome ${JSON.stringify(outcome)} is not "success", "failure" or "cancelled"`;
      throw new InvalidArgumentError(message, { op: "report", path: instance.path });
    }
    if (this.#cache.get(instance.path) === undefined) return;
    const isEjected = this.#records.reported(
      instance.path,
      outcome,
      this.#current.enabled.paths,
      timers.performance.now(),
    );
    if (isEjected) this.#options.logger.warn(`${instance.path} keeps failing: it is left out for a while`);
  }

  /**
   * Picks an instance, calls `call` with it and reports the result: success if it resolves, failure if it rejects, cancelled if it rejects with
   * an `AbortError`.
   *
   * @throws NoInstanceError; errors of `call`
   */
  async run<T>(
    call: (instance: ServiceInstance<Payload>) => T | Promise<T>,
    options: PickOptions<Payload> = {},
  ): Promise<T> {
    const instance = this.pick(options) ?? this.#none();
    try {
      const result = await call(instance);
      this.report(instance, "success");
      return result;
    } catch (error) {
      this.report(instance, (error as Error | undefined)?.name === "AbortError" ? "cancelled" : "failure");
      throw error;
    }
  }

  /**
   * The URL of an instance, by default of a picked one: from its `uriSpec`, or else from scheme, address and port.
   *
   * @throws NoInstanceError; InvalidArgumentError if the registered data makes no URL
   */
  resolve(instance?: ServiceInstance<Payload>, options: ResolveOptions = {}): URL {
    return resolve(instance ?? this.pick() ?? this.#none(), options);
  }

  /**
   * Follows the instances: gives a snapshot, then changes. A slow reader gets the changes of one instance merged. After a time without a
   * connection, it gives the changes that it missed. Finishes when `signal` aborts, or the service or the client is closed.
   *
   * @throws NoAuthError, from the iteration, if the service may not be read any more
   */
  watch(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<ServiceChange<Payload>, void, undefined> {
    checkOptions(options, signalOptionNames, { op: "watch", path: this.#options.path });
    return stoppable(options.signal, (signal) => this.#watch(signal));
  }

  /**
   * Resolves with the enabled instances as soon as there are enough.
   *
   * @throws InvalidArgumentError; TimeoutError, AbortedError by the bounds; ClosedError
   */
  async waitFor(
    options: CallOptions & { readonly atLeast?: number } = {},
  ): Promise<readonly ServiceInstance<Payload>[]> {
    const context = { op: "waitFor", path: this.#options.path };
    checkOptions(options, waitOptions, context);
    const { atLeast = 1, signal, timeoutMs } = options;
    if (!Number.isInteger(atLeast) || atLeast < 0) {
      throw new InvalidArgumentError(`atLeast ${String(atLeast)} is not a whole number from 0 up`, context);
    }
    const instances = await withDeadline({ signal, timeoutMs }, context, (inner) =>
      this.#whenEnough(atLeast, inner.signal),
    );
    if (instances !== undefined) return instances;
    if (this.#end?.error !== undefined) throw this.#end.error;
    throw new ClosedError(`waitFor ${context.path}: the service or the client was closed`, context);
  }

  /** Stops following the service. The known instances can still be read. Idempotent. */
  async close(): Promise<void> {
    this.#stop.abort();
    this.#options.onClose(this);
    await this.#options.shared.release();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Resolves with undefined if the signal aborts or the service is no longer followed. */
  #whenEnough(
    atLeast: number,
    signal: AbortSignal | undefined,
  ): Promise<readonly ServiceInstance<Payload>[] | undefined> {
    return new Promise((settle) => {
      const check = (): void => {
        const { instances } = this.#current.enabled;
        const isEnough = instances.length >= atLeast;
        if (!isEnough && this.#end === undefined && signal?.aborted !== true) return;
        this.#waiters.delete(check);
        unfollow();
        settle(isEnough ? instances : undefined);
      };
      const unfollow = onAbort(signal, check);
      this.#waiters.add(check);
      check();
    });
  }

  async *#watch(signal: AbortSignal): AsyncGenerator<ServiceChange<Payload>, void, undefined> {
    const { entries } = this.#options;
    const changes = this.#cache.changes({ signal });
    const unfollow = onAbort(this.#stop.signal, () => void changes.return?.());
    try {
      yield { type: "snapshot", instances: this.instances };
      if (this.#stop.signal.aborted) return;
      for await (const change of changes) yield* changesOf(change, (node) => entries.of(node));
    } finally {
      unfollow();
    }
  }

  /** Reads every entry when it comes, so that invalid ones are reported even if nobody asks for instances. */
  async #follow(): Promise<void> {
    const { entries, logger, path } = this.#options;
    try {
      for (const [, node] of this.#cache.entries()) entries.of(node);
      for await (const change of this.#cache.changes({ signal: this.#stop.signal })) {
        entries.of(change.node);
        const isGone = change.type === "updated" && change.before.stat.czxid !== change.node.stat.czxid;
        if (isGone || change.type === "removed") this.#records.forget(change.path);
        for (const check of this.#waiters) check();
      }
      this.#end = {};
    } catch (error) {
      this.#end = { error: error as Error };
      logger.error(`${path} is not followed any more: what is known of it may be out of date`, { error });
    }
    for (const check of this.#waiters) check();
  }

  get #current(): View<Payload> {
    const { revision } = this.#cache;
    if (this.#view?.revision === revision) return this.#view;
    const instances: ServiceInstance<Payload>[] = [];
    const invalid: InvalidEntry[] = [];
    for (const [path, node] of this.#cache.entries()) {
      const entry = this.#options.entries.of(node);
      if (entry.kind === "instance") instances.push(entry.instance);
      else if (entry.kind === "invalid") invalid.push({ path, error: entry.error });
    }
    const enabled = instances.filter((instance) => instance.enabled);
    const paths = enabled.map(({ path }) => path);
    this.#view = { revision, instances, invalid, enabled: { instances: enabled, paths } };
    return this.#view;
  }

  #none(): never {
    const { name } = this;
    throw new NoInstanceError(`no instance of ${name} is there to be picked`, {
      op: "pick",
      path: this.#options.path,
    });
  }
}

/**
 * - `snapshot`: the present instances; the first event.
 * - `added`, `removed`: an instance that went and came again gives `removed`, then `added`, even if nobody saw it go. Both also come when an
 *   instance begins or ceases to fit the filter or the schema.
 * - `updated`: its entry changed, such as `enabled`.
 */
export type ServiceChange<Payload = unknown> =
  | { readonly type: "snapshot"; readonly instances: readonly ServiceInstance<Payload>[] }
  | { readonly type: "added"; readonly instance: ServiceInstance<Payload> }
  | {
      readonly type: "updated";
      readonly instance: ServiceInstance<Payload>;
      readonly before: ServiceInstance<Payload>;
    }
  | { readonly type: "removed"; readonly instance: ServiceInstance<Payload> };

/** The events that a change of the service's znodes means for its instances. */
export function changesOf<Payload>(
  change: CacheChange,
  entryOf: (node: CachedNode) => Entry<Payload>,
): ServiceChange<Payload>[] {
  const after = change.type === "removed" ? undefined : instanceIn(entryOf(change.node));
  const nodeBefore = nodeBeforeOf(change);
  const before = nodeBefore && instanceIn(entryOf(nodeBefore));
  if (before === undefined) return after === undefined ? [] : [{ type: "added", instance: after }];
  if (after === undefined) return [{ type: "removed", instance: before }];
  if (nodeBefore?.stat.czxid !== change.node.stat.czxid) {
    return [
      { type: "removed", instance: before },
      { type: "added", instance: after },
    ];
  }
  // Somebody wrote the same data again.
  if (Buffer.from(nodeBefore.data ?? []).equals(change.node.data ?? Buffer.of())) return [];
  return [{ type: "updated", instance: after, before }];
}

function nodeBeforeOf(change: CacheChange): CachedNode | undefined {
  if (change.type === "added") return undefined;
  return change.type === "updated" ? change.before : change.node;
}

function instanceIn<Payload>(entry: Entry<Payload>): ServiceInstance<Payload> | undefined {
  return entry.kind === "instance" ? entry.instance : undefined;
}

/** An invalid entry, which is left out. */
export interface InvalidEntry {
  /** Its znode. */
  readonly path: string;
  readonly error: InvalidEntryError;
}

/** The meaning of an entry for discovery. */
export type Entry<Payload> =
  | { readonly kind: "instance"; readonly instance: ServiceInstance<Payload> }
  /** The filter leaves it out. */
  | { readonly kind: "filtered" }
  | { readonly kind: "invalid"; readonly error: InvalidEntryError };

export interface EntriesOptions<Payload> {
  readonly schema: PayloadSchema<Payload> | undefined;
  readonly filter: InstanceFilter<Payload> | undefined;
  /** Called once for each state of an invalid entry. */
  onInvalid(entry: InvalidEntry): void;
}

/** Reads entries, and each of their states only once. */
export class Entries<Payload> {
  readonly #options: EntriesOptions<Payload>;
  readonly #read = new WeakMap<CachedNode, Entry<Payload>>();

  constructor(options: EntriesOptions<Payload>) {
    this.#options = options;
  }

  of(node: CachedNode): Entry<Payload> {
    const known = this.#read.get(node);
    if (known !== undefined) return known;
    const entry = this.#entryOf(node);
    this.#read.set(node, entry);
    if (entry.kind === "invalid") this.#options.onInvalid({ path: node.path, error: entry.error });
    return entry;
  }

  #entryOf({ path, data }: CachedNode): Entry<Payload> {
    const { schema, filter } = this.#options;
    try {
      const instance = decodeInstance(path, data, schema);
      return isWanted(instance, filter) ? { kind: "instance", instance } : { kind: "filtered" };
    } catch (error) {
      if (error instanceof InvalidEntryError) return { kind: "invalid", error };
      const details = { op: "discover", path, cause: error };
      return { kind: "invalid", error: new InvalidEntryError(`${path}: the filter failed`, details) };
    }
  }
}

/** One user's share of a cache. */
export interface SharedCache {
  readonly cache: ChildrenCache;
  /** Idempotent. The cache closes with its last user. */
  release(): Promise<void>;
}

interface Held {
  readonly opening: Promise<ChildrenCache>;
  readonly controller: AbortController;
  users: number;
}

/** The caches of one registry. Each path has one cache, however many use it, and one watch at the server serves all of them. */
export class SharedCaches {
  readonly #client: Client;
  readonly #watchAt: string;
  readonly #held = new Map<string, Held>();

  /** @param watchAt a path above all requested ones */
  constructor(client: Client, watchAt: string) {
    this.#client = client;
    this.#watchAt = watchAt;
  }

  /**
   * The children of a path, after all of them have been read.
   *
   * @param data whether to keep their data; always the same for one path
   */
  async open(path: string, data: boolean, callOptions: CallOptions, context: ErrorContext): Promise<SharedCache> {
    const held = this.#held.get(path) ?? this.#hold(path, data);
    held.users++;
    let isReleased = false;
    const release = async (): Promise<void> => {
      if (isReleased) return;
      isReleased = true;
      if (--held.users === 0) await this.#drop(path, held);
    };
    try {
      return { cache: await withDeadline(callOptions, context, () => held.opening), release };
    } catch (error) {
      await release();
      throw error;
    }
  }

  #hold(path: string, data: boolean): Held {
    const controller = new AbortController();
    const { signal } = controller;
    const opening = this.#client.cache(path, { mode: "children", data, watchAt: this.#watchAt, signal });
    const held = { opening, controller, users: 0 };
    this.#held.set(path, held);
    // The next caller cannot use a cache that the server refused, or that ended with the client.
    const forget = (): void => this.#forget(path, held);
    opening.then(async (cache) => cache.ended.then(forget), forget);
    return held;
  }

  async #drop(path: string, held: Held): Promise<void> {
    this.#forget(path, held);
    held.controller.abort();
    await held.opening.then(
      (cache) => cache.close(),
      () => {},
    );
  }

  #forget(path: string, held: Held): void {
    if (this.#held.get(path) === held) this.#held.delete(path);
  }
}
