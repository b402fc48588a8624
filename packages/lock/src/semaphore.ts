import { type Client, InvalidArgumentError, type Lease, type Session } from "@quorate/core";
import {
  attemptWhenConnected,
  batched,
  callOptionNames,
  checkOptions,
  defineCallOptions,
  defineOptions,
  invalidArgument,
  joinPath,
  listQueue,
  type OptionNames,
  peek,
  type TimeoutExtension,
} from "@quorate/core/internal";
import {
  acquireLease,
  type CallOptions,
  CompositeLease,
  NodeLease,
  type NodeLeaseOptions,
  retryAcrossSessions,
  retryInSession,
  type WaitQueue,
} from "@quorate/core/recipe";
import { contenderData, type LockContender, readContenders } from "./contender.ts";
import { Lock, type LockOptions, lockOptions, rethrowUnlessEvicted } from "./lock.ts";
import type { AttemptOptions } from "./mutex/layers.ts";
import { PermitRequest, waiterMarker, wantedByOthers } from "./semaphore/demand.ts";
import { checkCount, checkLimit, type SharedLimit, withLimit, writeLimit } from "./semaphore/limit.ts";
import { hasCapacity, type PermitCount, Permits, permitMarker } from "./semaphore/permits.ts";

export interface SemaphoreOptions extends LockOptions {
  /** The total number of permits: a fixed number that all clients must agree on, or a znode that stores it. */
  readonly limit: number | SharedLimit;
}

const semaphoreOptions: OptionNames<SemaphoreOptions> = defineOptions({ ...lockOptions.names, limit: true });

export interface SemaphoreAcquireOptions extends CallOptions {
  /**
   * The number of permits to acquire, all or none. Default: 1. A request for more than a fixed limit is rejected. A
   * request for more than a shared limit waits until the limit is raised, and blocks all later requests.
   */
  readonly permits?: number | undefined;
}

const acquireOptions: OptionNames<SemaphoreAcquireOptions> = defineCallOptions({
  permits: true,
  signal: true,
  timeoutMs: true,
});

/**
 * A fair distributed counting semaphore. A request for few permits does not overtake an earlier request for many.
 *
 * A lease is lost if any one of its permits is lost, and its transactions check all of them.
 *
 * `tryAcquire()` for one permit succeeds if more permits are free than the waiters want. A waiter that is just taking
 * its permits can count twice. A try for several permits returns undefined while any other contender is in the queue.
 *
 * Contenders queue at `<path>/locks`. As soon as enough permits are free, the first contender creates one znode for
 * each permit under `<path>/leases`. This layout is compatible with Curator's `InterProcessSemaphoreV2`.
 *
 * @example
 * ```ts
 * const semaphore = new Semaphore(client, "/limits/exports", { limit: 5 });
 * await semaphore.run((lease) => fetch("https://example.org/export", { signal: lease.signal }));
 * ```
 */
export class Semaphore extends Lock<SemaphoreAcquireOptions> {
  readonly #queue: WaitQueue;
  readonly #permitQueue: WaitQueue;
  readonly #permits: Permits;
  readonly #limit: number | SharedLimit;
  readonly #data: string;

  /** @throws InvalidArgumentError if the path or an option is invalid */
  constructor(client: Client, path: string, options: SemaphoreOptions) {
    super(client, path, options, acquireOptions, "semaphore");
    checkOptions(options, semaphoreOptions, { op: "new Semaphore", path });
    const { limit, id } = options;
    checkLimit(limit, path);
    this.#limit = limit;
    this.#data = withLimit(contenderData(id), limit, path);
    this.#queue = { directory: joinPath(path, "locks"), marker: waiterMarker };
    this.#permitQueue = { directory: joinPath(path, "leases"), marker: permitMarker };
    this.#permits = new Permits(client, { queue: this.#permitQueue, limit, data: this.#data });
  }

  /**
   * Returns one entry for each permit in use, oldest first. It can include permits that are not granted, so it can
   * exceed the limit: those of concurrent tries for the last permit, and the one with which a Curator client waits.
   */
  holders(options: CallOptions = {}): Promise<LockContender[]> {
    return readContenders(this.client, this.#permitQueue, options);
  }

  /** Returns the contenders that are waiting for permits, in order. */
  queue(options: CallOptions = {}): Promise<LockContender[]> {
    return readContenders(this.client, this.#queue, options);
  }

  /**
   * Changes the shared limit for all clients. Raising it wakes waiting contenders. Lowering it revokes no permits, but
   * blocks new contenders until enough permits are released.
   *
   * @throws InvalidArgumentError if the semaphore has a fixed limit
   */
  async setLimit(limit: number, options: CallOptions = {}): Promise<void> {
    checkCount(limit, "limit", this.path);
    if (typeof this.#limit === "number") {
      throw new InvalidArgumentError("setLimit() requires a shared limit, but this semaphore has a fixed one", {
        op: "setLimit",
        path: this.path,
      });
    }
    checkOptions(options, callOptionNames, { op: "setLimit", path: this.path });
    await writeLimit(this.client, this.#limit.path, limit, options);
  }

  protected override async take(
    options: SemaphoreAcquireOptions,
    signal: AbortSignal | undefined,
    extension?: TimeoutExtension,
  ): Promise<Lease> {
    const permits = this.#checkPermits(options);
    return retryAcrossSessions(this.client, signal, (session) =>
      this.#attempt(session, permits, { signal, waits: true, extension }),
    );
  }

  protected override async tryTake(
    options: SemaphoreAcquireOptions,
    signal: AbortSignal | undefined,
  ): Promise<Lease | undefined> {
    const permits = this.#checkPermits(options);
    return attemptWhenConnected(this.client, signal, (session) =>
      this.#attempt(session, permits, { signal, waits: false }),
    );
  }

  protected override get waitQueues(): readonly WaitQueue[] {
    return [this.#permitQueue];
  }

  #checkPermits({ permits = 1 }: SemaphoreAcquireOptions): number {
    checkCount(permits, "permits", this.path, 1);
    if (typeof this.#limit !== "number" || permits <= this.#limit) return permits;
    throw invalidArgument("permits", `at most the limit of ${this.#limit}`, permits, {
      op: "acquire",
      path: this.path,
    });
  }

  #attempt(session: Session, permits: number, options: AttemptOptions): Promise<Lease | undefined> {
    // Outside the queue, concurrent tries for several permits would interleave their creates, and could all fail.
    const needsQueue = options.waits || permits > 1;
    return PermitRequest.run(session, this.path, permits, (request) =>
      needsQueue ? this.#takeInQueue(request, options) : this.#takeSparePermit(request, options.signal),
    );
  }

  /** Takes one permit without queueing, if more are free than the waiters want. */
  async #takeSparePermit(request: PermitRequest, signal: AbortSignal | undefined): Promise<Lease | undefined> {
    const { session } = request;
    // The sync makes the reads as recent as a create would.
    const syncing = retryInSession(session, () => batched(session).sync(this.path, { quorum: true }), signal);
    let counting!: Promise<PermitCount>;
    let addUnlisted!: (listed: number) => number;
    // A waiter creates its permits before it leaves the queue, so reading in this order cannot miss it.
    const listing = listQueue(session, this.#queue.directory, signal, () => {
      counting = this.#permits.count(session, () => (addUnlisted = request.trackUnlisted()));
      counting.catch(() => {});
    });
    const [waiters] = await Promise.all([listing, syncing]);
    const { used, limit } = await counting;
    const reserved = wantedByOthers(session, waiters.contendersOf(this.#queue)) + request.wantedByEarlierCalls;
    if (addUnlisted(used) + reserved >= limit) return undefined;
    return await this.#takePermits(request, reserved, signal);
  }

  /**
   * @returns undefined if too few permits are free and `waits` is false, or if another client deleted the contender's
   *   znode
   */
  async #takeInQueue(request: PermitRequest, options: AttemptOptions): Promise<Lease | undefined> {
    const { signal, waits, extension } = options;
    const { session, permits } = request;
    let counting: Promise<PermitCount> | undefined;
    // To save a round trip, the permits are counted directly after the wait queue is listed. The count is only used if
    // this contender is first in that listing.
    const onListing = (): void => {
      counting = this.#permits.count(session);
      counting.catch(() => {});
    };
    const queueLease = await acquireLease(session, this.#queue, {
      ...this.#leaseOptions,
      name: request.waiterName,
      data: this.#data,
      signal,
      waits,
      extension,
      onListing,
      onWait: () => {
        counting = undefined;
      },
    });
    if (queueLease === undefined) return undefined;
    try {
      let isFree = counting !== undefined && hasCapacity(await counting, permits);
      for (;;) {
        if (!isFree && !waits) break;
        if (!isFree) await this.#permits.waitForCapacity(request, [signal, queueLease.signal], extension);
        peek(() => queueLease.assertHeld());
        const leases = await this.#takePermits(request, 0, signal);
        if (leases !== undefined) {
          // The caller does not need to wait for this delete: it only unblocks the next contender.
          void queueLease[Symbol.asyncDispose]();
          return leases;
        }
        isFree = false;
      }
    } catch (error) {
      await queueLease[Symbol.asyncDispose]();
      return rethrowUnlessEvicted(error, session, signal);
    }
    await queueLease[Symbol.asyncDispose]();
    return undefined;
  }

  async #takePermits(
    request: PermitRequest,
    reserved: number,
    signal: AbortSignal | undefined,
  ): Promise<Lease | undefined> {
    const { session } = request;
    const taken = await request.whileCreating(() => this.#permits.take(request, reserved, signal));
    const leases = taken?.map(
      ({ path, stat }) =>
        new NodeLease({
          ...this.#leaseOptions,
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

  get #leaseOptions(): Pick<NodeLeaseOptions, "subject" | "onSuspended" | "logger"> {
    return { subject: `semaphore ${this.path}`, onSuspended: this.onSuspended, logger: this.client.logger };
  }
}
