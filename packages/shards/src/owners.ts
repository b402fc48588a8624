import type { Client, TreeCache } from "@quorate/core";
import {
  callOptionNames,
  checkClient,
  checkOptions,
  joinPath,
  Notifier,
  onAbort,
  signalOptionNames,
  stoppable,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, sortContenders, withDeadline } from "@quorate/core/recipe";
import { decodePlan } from "./plan.ts";
import { membersOf } from "./planner.ts";
import { lineOf } from "./shard.ts";

/** The member that holds the lease of a shard. */
export interface ShardOwner {
  readonly shard: number;
  /** The member's id. The name of its znode if that may not be read. */
  readonly id: string;
  /** The token of its lease; -1 if its znode may not be read. */
  readonly fencingToken: bigint;
}

/** The owners of the shards, as the servers know them. */
export interface Ownership {
  /** The number of shards; undefined if nobody has run any lately. */
  readonly count: number | undefined;
  /** The owners in the order of the shards. Leaves out shards without an owner. */
  readonly owners: readonly ShardOwner[];
}

/**
 * Reads the owners of the shards at this path, after a plain `sync()`. It is for callers that do not know the count;
 * otherwise see `Shards`.
 *
 * @throws InvalidArgumentError; NoAuthError if the path may not be read; TimeoutError, AbortedError; ClosedError
 */
export function readOwnership(client: Client, path: string, callOptions: CallOptions = {}): Promise<Ownership> {
  validatePath(path, "owners");
  return withDeadline(callOptions, { op: "owners", path, options: callOptionNames }, async (inner) => {
    checkClient(client, { op: "owners", path });
    // The connected server may lag behind.
    await client.sync(path, inner);
    await using cache = await open(client, path, inner.signal);
    return ownershipIn(cache, path);
  });
}

/**
 * Follows the owners of the shards: gives the state now, and then every newer one. A slow reader misses states that newer ones have replaced.
 * Finishes when `signal` aborts or the client is closed.
 *
 * @throws InvalidArgumentError; NoAuthError, from the iteration, if the path may not be read
 */
export function watchOwnership(
  client: Client,
  path: string,
  options: { readonly signal?: AbortSignal | undefined } = {},
): AsyncIterableIterator<Ownership, void, undefined> {
  checkClient(client, { op: "watch", path });
  validatePath(path, "watch");
  checkOptions(options, signalOptionNames, { op: "watch", path });
  return stoppable(options.signal, (signal) => follow(client, path, signal));
}

async function* follow(client: Client, path: string, signal: AbortSignal): AsyncGenerator<Ownership, void, undefined> {
  await using cache = await open(client, path, signal);
  const bell = new Notifier();
  const unfollow = onAbort(signal, () => bell.notify());
  let isOver = false;
  const listen = async (): Promise<void> => {
    for await (const _ of cache.changes({ signal })) bell.notify();
  };
  const listening = listen().finally(() => {
    isOver = true;
    bell.notify();
  });
  listening.catch(() => {});
  try {
    for (let last: Ownership | undefined; !isOver; await bell.wait()) {
      await cache.settled();
      const now = ownershipIn(cache, path);
      if (last === undefined || !isSame(last, now)) yield now;
      last = now;
    }
    await listening;
  } finally {
    unfollow();
  }
}

/** Opens one watch for the whole tree, down to the znodes of the owners. */
function open(client: Client, path: string, signal: AbortSignal | undefined): Promise<TreeCache> {
  return client.cache(path, { mode: "tree", maxDepth: 2, unreadable: true, signal });
}

function ownershipIn(cache: TreeCache, path: string): Ownership {
  const shards = cache
    .children(path)
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .sort((a, b) => a - b);
  const owners = shards.flatMap((shard): ShardOwner[] => {
    const { directory, marker } = lineOf(path, shard);
    const [first] = sortContenders(cache.children(directory), marker);
    const node = first && cache.get(joinPath(directory, first.name));
    if (node === undefined) return [];
    if (node.unreadable === true) return [{ shard, id: first?.name ?? "", fencingToken: -1n }];
    return [{ shard, id: Buffer.from(node.data ?? []).toString("utf8"), fencingToken: node.stat.czxid }];
  });
  return { count: decodePlan(cache.get(membersOf(path).directory)?.data ?? null)?.count, owners };
}

function isSame(one: Ownership, other: Ownership): boolean {
  const isSameOwner = (owner: ShardOwner, index: number): boolean => {
    const before = other.owners[index];
    return before?.shard === owner.shard && before.fencingToken === owner.fencingToken && before.id === owner.id;
  };
  return one.count === other.count && one.owners.length === other.owners.length && one.owners.every(isSameOwner);
}
