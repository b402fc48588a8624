import { hostname } from "node:os";
import { type Client, InvalidArgumentError, type Session, type SuspendedPolicy } from "@quorate/core";
import {
  activateRun,
  checkClient,
  checkInteger,
  checkOptions,
  defaultParticipantId,
  drainOf,
  invalidArgument,
  resolveDrainTimeoutMs,
  signalOptionNames,
  stoppable,
  suspendedPolicy,
  validatePath,
  waitIfPathInUse,
} from "@quorate/core/internal";
import { type CallOptions, retryAcrossSessions, retryTransient } from "@quorate/core/recipe";
import { type MembershipEnd, runMembership, waitForShards } from "./membership.ts";
import {
  type Recovery,
  resolveRecovery,
  runOptions,
  type ShardsOptions,
  type ShardsRunOptions,
  shardsOptions,
} from "./options.ts";
import { type Ownership, readOwnership, type ShardOwner, watchOwnership } from "./owners.ts";
import { type MemberInfo, maxCount, maxWeight } from "./plan.ts";
import type { HeldShard, Shard } from "./shard.ts";

/**
 * Distributes a fixed number of shards among a group of processes. Each instance is one member. One member at a time
 * runs each shard, under a separate lease.
 *
 * Members get shards in proportion to their weights; with equal weights, their shard counts differ by at most one. When
 * a member joins or leaves, as few shards as possible move.
 *
 * A rebalance starts after 100 ms plus 2 ms for each member, so that one plan covers several changes. It costs one
 * write of the plan, and at most two writes for each shard that moves. Each member watches the plan, its predecessor
 * and its own znodes. A member gets no shards if the oldest member cannot read its znode.
 *
 * @example
 * ```ts
 * const shards = new Shards(client, "/shards/mailboxes", { count: 16, onError: "restart" });
 * await shards.run((shard) => {
 *   console.log(`started shard ${shard.id}`);
 *   shard.signal.addEventListener("abort", () => console.log(`stopped shard ${shard.id}`));
 * });
 * ```
 */
export class Shards {
  /** The group's znode. It and its parents are created on demand, as containers if the servers support them. */
  readonly path: string;
  readonly count: number;
  readonly id: string;
  readonly #client: Client;
  readonly #weight: number;
  readonly #drainTimeoutMs: number | undefined;
  readonly #onSuspended: SuspendedPolicy;
  readonly #recovery: Recovery;
  readonly #held = new Set<HeldShard>();
  #isRunning = false;

  /** @throws InvalidArgumentError if the path or an option is invalid */
  constructor(client: Client, path: string, options: ShardsOptions) {
    const context = { op: "new Shards", path };
    checkClient(client, context);
    validatePath(path, "shards");
    checkOptions(options, shardsOptions, context);
    const { count, id = defaultParticipantId(), weight = 1, onSuspended } = options;
    checkInteger("count", count, { min: 1, max: maxCount }, context);
    if (typeof id !== "string") throw invalidArgument("id", "a string", id, context);
    checkInteger("weight", weight, { min: 1, max: maxWeight }, context);
    this.#drainTimeoutMs = resolveDrainTimeoutMs(options.drainTimeoutMs, context);
    this.#onSuspended = suspendedPolicy(onSuspended, context);
    this.#recovery = resolveRecovery(options, {}, id, context);
    this.path = path;
    this.count = count;
    this.id = id;
    this.#client = client;
    this.#weight = weight;
  }

  /**
   * The ids of the shards whose leases this member holds right now, in ascending order. Checks each lease deadline
   * against the clock.
   */
  get owned(): readonly number[] {
    return [...this.#held]
      .filter(({ isHeld }) => isHeld)
      .map(({ id }) => id)
      .sort((a, b) => a - b);
  }

  /**
   * Joins the group and calls `callback` for each shard that this member gets, until `signal` aborts or the client
   * drains. Resolves after all shards have been released. Survives transient errors and session expiry. After a lost
   * session or the deletion of its znode, the member rejoins. It restarts each shard when the shard's previous
   * callback has stopped, or after `drainTimeoutMs`. Without that option, it waits at most 30 s for a callback of a lost
   * session.
   *
   * A callback should run until its `shard.signal` aborts. An error that it throws after that is only logged as a
   * warning, or ignored if the abort caused it. If the callback returns earlier, the shard stays with this member, and
   * the callback runs again only after the shard moves or its lease is lost.
   *
   * @throws an error that a callback threw before its signal aborted, after all shards have been released, unless
   *   `onError` is `restart`; a permanent error such as NoAuthError; ClosedError; InvalidArgumentError if an option is
   *   invalid, this instance is already running, or the client already runs a member with this path and id
   */
  async run(callback: (shard: Shard) => unknown, options: ShardsRunOptions = {}): Promise<void> {
    const context = { op: "run", path: this.path };
    checkOptions(options, runOptions, context);
    const recovery = resolveRecovery(options, this.#recovery, this.id, context);
    if (typeof callback !== "function") throw invalidArgument("callback", "a function", callback, context);
    if (this.#isRunning) {
      throw new InvalidArgumentError(
        `shards ${this.path}: run() is already in progress; create another Shards instance for a second member`,
        context,
      );
    }
    this.#isRunning = true;
    try {
      const loop = (signal: AbortSignal): Promise<void> => {
        const deactivate = activateRun(this.#client, { recipe: "shards", path: this.path, id: this.id }, [
          options.signal,
          signal,
        ]);
        return this.#run(callback, recovery, signal).finally(deactivate);
      };
      await drainOf(this.#client).run(`shards ${this.path}`, options.signal, loop);
    } finally {
      this.#isRunning = false;
    }
  }

  /**
   * Reads the owners of the shards, after a plain `sync()`. They are ordered by shard, and shards without an owner are
   * omitted. While the group uses another `count`, no shard has an owner.
   *
   * @throws NoAuthError without read permission for a directory; TimeoutError, AbortedError; ClosedError
   */
  async owners(options: CallOptions = {}): Promise<readonly ShardOwner[]> {
    return this.#ownersIn(await readOwnership(this.#client, this.path, options));
  }

  /**
   * Watches the owners of the shards: yields the result of `owners()` now and after every change. A slow reader skips
   * intermediate states. The iteration ends when `signal` aborts or the client is closed.
   *
   * @throws NoAuthError, from the iteration, without read permission for a directory
   */
  watch(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<readonly ShardOwner[], void, undefined> {
    checkOptions(options, signalOptionNames, { op: "watch", path: this.path });
    return stoppable(options.signal, (signal) => this.#watch(signal));
  }

  async *#watch(signal: AbortSignal): AsyncGenerator<readonly ShardOwner[], void, undefined> {
    let wasEmpty = false;
    for await (const ownership of watchOwnership(this.#client, this.path, { signal })) {
      const owners = this.#ownersIn(ownership);
      if (owners.length > 0 || !wasEmpty) yield owners;
      wasEmpty = owners.length === 0;
    }
  }

  /** A shard of another count covers different work, although it has the same number. */
  #ownersIn({ count = this.count, owners }: Ownership): readonly ShardOwner[] {
    return count === this.count ? owners : [];
  }

  async #run(
    callback: (shard: Shard) => unknown,
    { restartBackoff, rebalanceDelayMs }: Recovery,
    signal: AbortSignal,
  ): Promise<void> {
    const { path, id, count } = this;
    const client = this.#client;
    const host = /^(.*):\d+$/.exec(id)?.[1] === hostname() ? hostname() : undefined;
    const info: MemberInfo = { id, host, count, weight: this.#weight, rebalanceDelayMs, isLeaving: false };
    const [drainTimeoutMs, onSuspended, held] = [this.#drainTimeoutMs, this.#onSuspended, this.#held];
    const stopping = new Map<number, Promise<void>>();
    const job = { client, path, id, drainTimeoutMs, onSuspended, restartBackoff, callback, held, stopping };
    const action = `join the shard group ${path}`;
    let hasJoined = false;
    const join = async (session: Session): Promise<MembershipEnd | undefined> => {
      const membership = runMembership(job, info, session, signal);
      const end = await (hasJoined ? waitIfPathInUse(session, membership, signal) : membership);
      hasJoined = true;
      return end;
    };
    const { failure } = await retryAcrossSessions(client, signal, (session) =>
      retryTransient(() => join(session), { client, session, signal, action }),
    ).catch((error: unknown): MembershipEnd => {
      if (signal.aborted) return {};
      return { failure: { error } };
    });
    await waitForShards(job, stopping.values(), failure);
    if (failure !== undefined) throw failure.error;
  }
}
