import { hostname } from "node:os";
import { type Client, InvalidArgumentError } from "@quorate/core";
import {
  checkClient,
  checkOptions,
  defineOptions,
  describeValue,
  type OptionNames,
  type SuspendedPolicy,
  signalOptionNames,
  stoppable,
  suspendedPolicy,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, retryAcrossSessions, retryTransient } from "@quorate/core/recipe";
import { type Ending, takePart } from "./membership.ts";
import { readOwnership, type ShardOwner, watchOwnership } from "./owners.ts";
import { type Introduction, isCount, isWeight, maxCount, maxWeight } from "./plan.ts";
import type { HeldShard, Shard } from "./shard.ts";

export interface ShardsOptions {
  /**
   * The number of shards, from 1 to 10,000. It must be the same for all members: a member with another count has no shard until the last one
   * with the old count has left.
   */
  readonly count: number;
  /**
   * The name of this member, for all to see. Of the members with one id, only the newest gets shards. Default `<host name>:<process id>`; all
   * living members with a default id get shards.
   */
  readonly id?: string | undefined;
  /** The share of this member compared with others, a whole number from 1 to 1,000: twice the weight, twice the shards. Default 1. */
  readonly weight?: number | undefined;
  /**
   * The time that a body has to end after its `signal` aborts, milliseconds. Then the lease ends without it, and the next member begins. Default
   * 30,000.
   */
  readonly drainTimeoutMs?: number | undefined;
  /**
   * The policy for the leases when the connection goes away while the session may live. Default `hold-until-deadline`: held up to
   * `shard.validUntil`.
   */
  readonly onSuspended?: SuspendedPolicy | undefined;
}

const shardsOptions: OptionNames<ShardsOptions> = defineOptions({
  count: true,
  id: true,
  weight: true,
  drainTimeoutMs: true,
  onSuspended: true,
});

/**
 * One of the members that share a number of shards. One member at a time runs each shard, under a lease of its own.
 *
 * The members' loads differ by one at most, or as their weights do. When a member comes or goes, no more shards move than necessary.
 */
export class Shards {
  /** The directory where the members meet. Made when needed, of containers if the servers support containers. */
  readonly path: string;
  readonly count: number;
  readonly id: string;
  readonly #client: Client;
  readonly #weight: number;
  readonly #drainTimeoutMs: number;
  readonly #onSuspended: SuspendedPolicy;
  readonly #held = new Set<HeldShard>();
  #isRunning = false;

  /** @throws InvalidArgumentError on a bad path or option */
  constructor(client: Client, path: string, options: ShardsOptions) {
    checkClient(client, { op: "new Shards", path });
    validatePath(path, "shards");
    checkOptions(options, shardsOptions, { op: "new Shards", path });
    const { count, id = `${hostname()}:${process.pid}`, weight = 1, drainTimeoutMs = 30_000, onSuspended } = options;
    const refuse = (option: string, value: unknown, wanted: string): never => {
      throw new InvalidArgumentError(`${option} ${describeValue(value)} is not ${wanted}`, { op: "new Shards", path });
    };
    if (!isCount(count)) refuse("count", count, `a whole number from 1 to ${maxCount}`);
    if (typeof id !== "string") refuse("id", id, "a string");
    if (!isWeight(weight)) refuse("weight", weight, `a whole number from 1 to ${maxWeight}`);
    if (!(typeof drainTimeoutMs === "number" && drainTimeoutMs >= 0)) {
      refuse("drainTimeoutMs", drainTimeoutMs, "a number of milliseconds from 0 up");
    }
    this.#onSuspended = suspendedPolicy(onSuspended, { op: "new Shards", path });
    this.path = path;
    this.count = count;
    this.id = id;
    this.#client = client;
    this.#weight = weight;
    this.#drainTimeoutMs = drainTimeoutMs;
  }

  /** The shards whose leases this member has right now, in order. Looks at the clock itself. */
  get owned(): readonly number[] {
    return [...this.#held]
      .filter(({ isHeld }) => isHeld)
      .map(({ id }) => id)
      .sort((a, b) => a - b);
  }

  /**
   * Joins, and runs `body` for each shard that this member gets, until `signal` aborts. Then it resolves, after all shards are given back. It
   * goes on through lost sessions.
   *
   * A body runs until its `shard.signal` aborts; later errors of the body are dropped. A body that returns before that is done: its shard stays
   * with this member, and runs again when it moves or its lease was lost.
   *
   * @throws errors of a body while it should go on, after all shards were given back; a refusal that will not pass, such as NoAuthError;
   *   ClosedError; InvalidArgumentError if this object runs already
   */
  async run(
    body: (shard: Shard) => unknown,
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): Promise<void> {
    const context = { op: "run", path: this.path };
    checkOptions(options, signalOptionNames, context);
    if (typeof body !== "function")
      throw new InvalidArgumentError(`the body ${describeValue(body)} is not a function`, context);
    if (this.#isRunning) {
      throw new InvalidArgumentError(`shards ${this.path} are run already: make another object`, context);
    }
    this.#isRunning = true;
    try {
      await this.#run(body, options.signal);
    } finally {
      this.#isRunning = false;
    }
  }

  /**
   * The owners of the shards, after a plain `sync()`, in the order of the shards. Leaves out shards without an owner.
   *
   * @throws NoAuthError if the path may not be read; TimeoutError, AbortedError; ClosedError
   */
  async owners(callOptions: CallOptions = {}): Promise<readonly ShardOwner[]> {
    return (await readOwnership(this.#client, this.path, callOptions)).owners;
  }

  /**
   * Follows the owners of the shards: gives the same as `owners()`, now and after every change. A slow reader misses states that newer ones have
   * replaced. Finishes when `signal` aborts or the client is closed.
   *
   * @throws NoAuthError, from the iteration, if the path may not be read
   */
  watch(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<readonly ShardOwner[], void, undefined> {
    checkOptions(options, signalOptionNames, { op: "watch", path: this.path });
    return stoppable(options.signal, (signal) => this.#watch(signal));
  }

  async *#watch(signal: AbortSignal): AsyncGenerator<readonly ShardOwner[], void, undefined> {
    for await (const { owners } of watchOwnership(this.#client, this.path, { signal })) yield owners;
  }

  async #run(body: (shard: Shard) => unknown, signal: AbortSignal | undefined): Promise<void> {
    const { path, id, count } = this;
    const client = this.#client;
    const host = /^(.*):\d+$/.exec(id)?.[1] === hostname() ? hostname() : undefined;
    const introduction: Introduction = { id, host, count, weight: this.#weight, isLeaving: false };
    const [drainTimeoutMs, onSuspended, held] = [this.#drainTimeoutMs, this.#onSuspended, this.#held];
    const job = { client, path, id, drainTimeoutMs, onSuspended, body, held };
    const action = `join those that share the shards ${path}`;
    const { failure } = await retryAcrossSessions(client, signal, (session) =>
      retryTransient(() => takePart(job, introduction, session, signal), { client, session, signal, action }),
    ).catch((error: unknown): Ending => {
      if (signal?.aborted === true) return {};
      throw error;
    });
    if (failure !== undefined) throw failure.error;
  }
}
