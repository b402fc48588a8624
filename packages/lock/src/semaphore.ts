import {
  type Client,
  type Created,
  InvalidArgumentError,
  type Lease,
  NodeExistsError,
  NoNodeError,
  QuorateError,
  type Session,
  type Watch,
} from "@quorate/core";
import {
  callOptionNames,
  checkOptions,
  confirmSession,
  defineCallOptions,
  defineOptions,
  deleteOwnNode,
  joinPath,
  LatestValue,
  NodeLease,
  type NodeLeaseOptions,
  nodeName,
  type OptionNames,
  onAbort,
  validatePath,
} from "@quorate/core/internal";
import {
  acquireLease,
  type CallOptions,
  CompositeLease,
  retryAcrossSessions,
  retryOnConnectionLoss,
  sortContenders,
  type WaitQueue,
  withDeadline,
} from "@quorate/core/recipe";
import { contenderData, contendersIn, type LockContender } from "./contender.ts";
import { isLostOnTheWay, Lock, type LockOptions, lockOptions } from "./lock.ts";

export interface SemaphoreOptions extends LockOptions {
  /** The number of permits: a number on which all users agree, or the place where it is kept. */
  readonly limit: number | SharedLimit;
}

const semaphoreOptions: OptionNames<SemaphoreOptions> = defineOptions({ ...lockOptions.names, limit: true });

export interface SemaphoreAcquireOptions extends CallOptions {
  /** The number of permits to take, all or none. Default 1. */
  readonly permits?: number | undefined;
}

const acquireOptions: OptionNames<SemaphoreAcquireOptions> = defineCallOptions({
  permits: true,
  signal: true,
  timeoutMs: true,
});

/**
 * A number of permits for all clients that use the same path, first come first served: a request for few permits does not overtake one for many.
 * The layout is Curator's `InterProcessSemaphoreV2`: the first contender in line at `<path>/locks` takes its permits, one znode each below
 * `<path>/leases`, as soon as there are enough.
 */
export class Semaphore extends Lock<SemaphoreAcquireOptions> {
  readonly #line: WaitQueue;
  readonly #permitLine: WaitQueue;
  readonly #permits: Permits;
  readonly #limit: number | SharedLimit;
  readonly #data: string;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: SemaphoreOptions) {
    super(client, path, options, acquireOptions, "semaphore");
    checkOptions(options, semaphoreOptions, { op: "new Semaphore", path });
    const { limit, id } = options;
    checkLimit(limit, path);
    this.#limit = limit;
    this.#data = contenderData(id);
    this.#line = { directory: joinPath(path, "locks"), marker: "lock-" };
    this.#permitLine = { directory: joinPath(path, "leases"), marker: permitMarker };
    this.#permits = new Permits(client, { directory: this.#permitLine.directory, limit, data: this.#data });
  }

  /** The permits that are taken: one entry for each, the oldest first. */
  holders(callOptions: CallOptions = {}): Promise<LockContender[]> {
    return contendersIn(this.client, this.#permitLine, callOptions);
  }

  /** The contenders that wait for permits, the next one first. */
  queue(callOptions: CallOptions = {}): Promise<LockContender[]> {
    return contendersIn(this.client, this.#line, callOptions);
  }

  /**
   * Changes the shared limit for all clients. A higher limit wakes waiting contenders. A lower one takes no permit away, but keeps others out
   * until fewer are taken.
   *
   * @throws InvalidArgumentError if the limit is a fixed one
   */
  async setLimit(limit: number, callOptions: CallOptions = {}): Promise<void> {
    checkCount(limit, "limit", this.path);
    if (typeof this.#limit === "number") {
      throw new InvalidArgumentError("a fixed limit cannot be changed", { op: "setLimit", path: this.path });
    }
    checkOptions(callOptions, callOptionNames, { op: "setLimit", path: this.path });
    await writeLimit(this.client, this.#limit.path, limit, callOptions);
  }

  protected override get lines(): readonly WaitQueue[] {
    return [this.#permitLine];
  }

  protected override async take(options: SemaphoreAcquireOptions, signal: AbortSignal | undefined): Promise<Lease> {
    const permits = this.#checked(options);
    return retryAcrossSessions(this.client, signal, (session) => this.#hold(session, permits, { signal, waits: true }));
  }

  protected override async tryTake(
    options: SemaphoreAcquireOptions,
    signal: AbortSignal | undefined,
  ): Promise<Lease | undefined> {
    const permits = this.#checked(options);
    return this.#hold(await this.client.whenConnected({ signal }), permits, { signal, waits: false });
  }

  #checked({ permits = 1 }: SemaphoreAcquireOptions): number {
    checkCount(permits, "permits", this.path, 1);
    if (typeof this.#limit !== "number" || permits <= this.#limit) return permits;
    const message = `${permits} permits are more than the limit, ${this.#limit}`;
    throw new InvalidArgumentError(message, { op: "acquire", path: this.path });
  }

  /** @returns undefined if there is no room and the caller does not wait, or if somebody else deleted our znode in the line */
  async #hold(
    session: Session,
    permits: number,
    { signal, waits }: { readonly signal: AbortSignal | undefined; readonly waits: boolean },
  ): Promise<Lease | undefined> {
    let counting: Promise<Count> | undefined;
    // The count follows the listing: if we are first in that listing, nobody else can change the count.
    const onListing = (): void => {
      counting = this.#permits.count(session);
      counting.catch(() => {});
    };
    const gate = await acquireLease(session, this.#line, {
      ...this.#held,
      data: this.#data,
      signal,
      waits,
      onListing,
      onWait: () => {
        counting = undefined;
      },
    });
    if (gate === undefined) return undefined;
    try {
      let isFree = counting !== undefined && isRoom(await counting, permits);
      for (;;) {
        if (!isFree && !waits) break;
        if (!isFree) await this.#permits.untilFree(session, permits, [signal, gate.signal]);
        const leases = await this.#take(session, permits, gate);
        if (leases !== undefined) {
          // Nothing waits for this deletion: the next contender has its turn anyway.
          void gate[Symbol.asyncDispose]();
          return leases;
        }
        isFree = false;
      }
    } catch (error) {
      await gate[Symbol.asyncDispose]();
      if (signal?.aborted !== true && isLostOnTheWay(error, session)) return undefined;
      throw error;
    }
    await gate[Symbol.asyncDispose]();
    return undefined;
  }

  async #take(session: Session, permits: number, gate: NodeLease): Promise<Lease | undefined> {
    gate.assertHeld();
    const taken = await this.#permits.take(session, permits);
    const leases = taken?.map(
      ({ path, stat }) =>
        new NodeLease({
          ...this.#held,
          resource: this.resource,
          session,
          path,
          czxid: stat.czxid,
          fencingToken: stat.czxid,
        }),
    );
    const [only, ...others] = leases ?? [];
    return leases === undefined || (only !== undefined && others.length === 0)
      ? only
      : new CompositeLease(session, leases);
  }

  get #held(): Pick<NodeLeaseOptions, "subject" | "onSuspended" | "logger"> {
    return { subject: `semaphore ${this.path}`, onSuspended: this.onSuspended, logger: this.client.logger };
  }
}

/** Curator's mark of a permit, which stands before the sequence number. */
const permitMarker = "lease-";

export interface PermitsOptions {
  readonly directory: string;
  readonly limit: number | SharedLimit;
  /** The data of each permit's znode. */
  readonly data: string;
}

/** The taken permits and the limit. The limit is from the same moment or later. */
export interface Count {
  readonly names: readonly string[];
  readonly limit: number;
}

/** The permits of a semaphore: one znode each. Only the first contender in the semaphore's line makes them. */
export class Permits {
  readonly #client: Client;
  readonly #options: PermitsOptions;

  constructor(client: Client, options: PermitsOptions) {
    this.#client = client;
    this.#options = options;
  }

  /** Sends its requests at once. */
  async count(session: Session): Promise<Count> {
    const { directory, limit } = this.#options;
    const [names, limitNow] = await Promise.all([
      retryOnConnectionLoss(() => session.children(directory)).catch((error: unknown) => {
        if (error instanceof NoNodeError) return [];
        throw error;
      }),
      readLimit(session, limit),
    ]);
    return { names: sortContenders(names, permitMarker).map(({ name }) => name), limit: limitNow };
  }

  /**
   * Waits until this many permits are free. Looks again whenever one is given back or the limit changes.
   *
   * @throws an ending's reason; the server's refusal; the session's end
   */
  async untilFree(session: Session, permits: number, endings: readonly (AbortSignal | undefined)[]): Promise<void> {
    const end = new AbortController();
    const changes = new LatestValue(0);
    const failures: unknown[] = [];
    const ring = (): void => changes.set(changes.value + 1);
    const offs = endings.map((signal) => onAbort(signal, () => end.abort()));
    for (const watch of this.#watches(end.signal)) {
      eachEvent(watch, ring).catch((error: unknown) => {
        failures.push(error);
        ring();
      });
    }
    try {
      for (const signal of endings) signal?.throwIfAborted();
      for await (const _ of changes.follow(end.signal)) {
        if (failures.length > 0) throw failures[0];
        if (isRoom(await this.count(session), permits)) return;
      }
      for (const signal of endings) signal?.throwIfAborted();
    } finally {
      for (const off of offs) off();
      end.abort();
    }
  }

  /**
   * Takes this many permits.
   *
   * @returns undefined if the limit was lowered or a permit was deleted meanwhile; none is taken then, nor after an error
   */
  async take(session: Session, permits: number): Promise<Created[] | undefined> {
    const { directory, data } = this.#options;
    const creating = Array.from({ length: permits }, () =>
      session.create(joinPath(directory, permitMarker), data, {
        mode: "ephemeral-sequential",
        protected: true,
        parents: "container",
      }),
    );
    const counting = this.count(session).catch(() => undefined);
    const made = await Promise.allSettled(creating);
    const created = made.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    try {
      await Promise.all(creating);
      const early = await counting;
      // Creations that were sent twice, for missing parents or a lost answer, came after the count.
      const count = early !== undefined && includesAll(early, created) ? early : await this.count(session);
      await confirmSession(session);
      if (count.names.length <= count.limit && includesAll(count, created)) return created;
    } catch (error) {
      await this.#giveBack(session, created);
      throw error;
    }
    await this.#giveBack(session, created);
    return undefined;
  }

  *#watches(signal: AbortSignal): Generator<Watch> {
    const { directory, limit } = this.#options;
    yield this.#client.watch(directory, { mode: "children", signal });
    if (typeof limit !== "number") yield this.#client.watch(limit.path, { signal });
  }

  async #giveBack(session: Session, created: readonly Created[]): Promise<void> {
    for (const ending of await Promise.allSettled(created.map(({ path }) => deleteOwnNode(session, path)))) {
      if (ending.status === "rejected") {
        this.#client.logger.error(`could not give back a permit of ${this.#options.directory}`, {
          error: ending.reason,
        });
      }
    }
  }
}

function isRoom({ names, limit }: Count, permits: number): boolean {
  return names.length + permits <= limit;
}

function includesAll({ names }: Count, created: readonly Created[]): boolean {
  const listed = new Set(names);
  return created.every(({ path }) => listed.has(nodeName(path)));
}

async function eachEvent(watch: Watch, listener: () => void): Promise<void> {
  for await (const _ of watch) listener();
}

/** A limit that a znode keeps and that may change at any time. The format is that of Curator's `SharedCount`: a big-endian int32. */
export interface SharedLimit {
  /** The path of the znode. It must not be below the semaphore's own path. */
  readonly path: string;
  /** The limit while the znode does not exist. Default 0: all contenders wait. */
  readonly initial?: number | undefined;
}

/** The znode of a shared limit holds something other than a big-endian int32. */
export class BadLimitError extends QuorateError {
  static override readonly name: string = "BadLimitError";
  readonly code = "BAD_LIMIT";
}

const maxLimit = 2 ** 31 - 1;

/**
 * @throws InvalidArgumentError
 */
function checkLimit(limit: number | SharedLimit, path: string): void {
  if (typeof limit === "number") return checkCount(limit, "limit", path);
  validatePath(limit.path, "lock");
  if (limit.initial !== undefined) checkCount(limit.initial, "initial limit", path);
}

/**
 * @throws InvalidArgumentError
 */
function checkCount(count: number, what: string, path: string, least = 0): void {
  if (Number.isInteger(count) && count >= least && count <= maxLimit) return;
  const message = `${what} ${String(count)} is not a whole number within ${least}..${maxLimit}`;
  throw new InvalidArgumentError(message, { op: "lock", path });
}

/**
 * The limit, by the state of the connected server.
 *
 * @throws BadLimitError; the server's refusal; the session's end
 */
async function readLimit(session: Session, limit: number | SharedLimit): Promise<number> {
  if (typeof limit === "number") return limit;
  const { path, initial = 0 } = limit;
  try {
    const { data } = await retryOnConnectionLoss(() => session.get(path));
    if (data?.length !== 4) throw new BadLimitError(`the limit at ${path} is not an int32`, { op: "lock", path });
    return Buffer.from(data).readInt32BE();
  } catch (error) {
    if (error instanceof NoNodeError) return initial;
    throw error;
  }
}

/** Writes a shared limit. Makes the znode and its parents if they are missing. */
function writeLimit(client: Client, path: string, limit: number, callOptions: CallOptions): Promise<void> {
  const data = Buffer.alloc(4);
  data.writeInt32BE(limit);
  return withDeadline(callOptions, { op: "setLimit", path }, (inner) => write(client, path, data, inner));
}

async function write(client: Client, path: string, data: Uint8Array, callOptions: CallOptions): Promise<void> {
  for (;;) {
    try {
      await client.set(path, data, callOptions);
      return;
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
    }
    try {
      await client.create(path, data, { ...callOptions, parents: true });
      return;
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error;
    }
  }
}
