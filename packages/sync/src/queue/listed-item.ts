import { type Client, TooLargeError } from "@quorate/core";
import { DecodedSize, joinPath, wallClockMs, withJson } from "@quorate/core/internal";
import { type CallOptions, type Format, ignoreNoNode } from "@quorate/core/recipe";
import { claimPath } from "./claim.ts";
import type { QueueClock } from "./clock.ts";
import { readDetails } from "./details.ts";
import { attemptsSoFar, compareItems, type ItemName, itemId, jobIdOf, parseItemName } from "./item-name.ts";
import { keyRecordPath } from "./keys.ts";
import { countRemovedItems, type Layout } from "./layout.ts";
import type { QueueProgress, QueueStats } from "./options.ts";

/** An item that was read without being claimed. */
export interface SeenItem<Value> {
  readonly id: string;
  /** The same from the put to the ack: see `QueueItem.jobId`. */
  readonly jobId: string;
  /** The `key` with which the item was put, if any. */
  readonly key?: string | undefined;
  readonly priority: number;
  /** The number of deliveries so far. */
  readonly attempts: number;
  /** Undefined if the data is invalid: see `isValid`. */
  readonly value: Value | undefined;
  /** Whether the codec can decode the data and the value passes the schema. */
  readonly isValid: boolean;
  /** The raw data. */
  readonly data: Uint8Array | null;
}

/** The consumer that has claimed an item. */
export interface ItemHolder {
  /** The `id` option of the consumer's Queue. Undefined for consumers of earlier releases, which do not store it. */
  readonly id: string | undefined;
  /** The session that owns the claim. */
  readonly sessionId: bigint;
  /** The server time at which the item was claimed, in milliseconds since the epoch. For display only. */
  readonly since: number;
}

/** An item that is in the queue. */
export interface ListedItem<Value> extends SeenItem<Value> {
  /** The server time of the earliest delivery, in milliseconds since the epoch. Undefined if the item has no delay. */
  readonly dueMs: number | undefined;
  /** The consumer that has claimed the item, if any. */
  readonly holder: ItemHolder | undefined;
}

/** The data of a claim's znode: a unique string and the consumer's id. */
export function encodeClaim(unique: string, id: string): string {
  return `${unique} ${id}`;
}

/**
 * The consumer's id in the data of a claim's znode. Undefined for earlier releases, which do not store it.
 *
 * @internal
 */
export function decodeConsumerId(data: Uint8Array | null): string | undefined {
  return /^\S+ (.*)$/s.exec(Buffer.from(data ?? []).toString())?.[1];
}

/** The limit on the estimated size of all decoded values of one listing. */
const maxListedBytes = 64 * 1024 * 1024;

/** The number of items that a listing reads concurrently. */
const batchItems = 100;

interface Listing<Value, Extra> {
  readonly directory: string;
  readonly items: readonly ItemName[];
  readonly limit: number;
  readonly format: Format<Value>;
  /** Reads further fields of an item. Its requests are sent before the read of the item. */
  readonly readExtra: (item: ItemName) => Promise<Extra>;
}

/**
 * Reads and decodes the first `limit` items, in batches. Omits an item that is gone.
 *
 * @throws TooLargeError if the decoded values together exceed `maxListedBytes`
 */
export async function readItems<Value, Extra extends object>(
  client: Client,
  { directory, items, limit, format, readExtra }: Listing<Value, Extra>,
  callOptions: CallOptions,
): Promise<(SeenItem<Value> & Extra)[]> {
  const read = async (item: ItemName) => {
    const path = joinPath(directory, item.name);
    const [extra, znode] = await Promise.all([readExtra(item), ignoreNoNode(client.get(path, callOptions))]);
    return { item, extra, znode };
  };
  const first = items.slice(0, limit);
  const seen: (SeenItem<Value> & Extra)[] = [];
  const size = new DecodedSize(Number.POSITIVE_INFINITY);
  for (let start = 0; start < first.length; start += batchItems) {
    for (const { item, extra, znode } of await Promise.all(first.slice(start, start + batchItems).map(read))) {
      if (znode === undefined) continue;
      const decoded = await format.read(znode.data);
      const value = decoded.kind === "value" ? decoded.value : undefined;
      // Raw data cannot grow beyond its znode's size, so a limit on the items also bounds it.
      if (value !== undefined && !ArrayBuffer.isView(value)) size.addValue(value);
      else if (limit === Number.POSITIVE_INFINITY) size.add(znode.stat.dataLength);
      if (size.bytes > maxListedBytes) {
        const message = `list ${directory}: the decoded values exceed ${maxListedBytes} bytes; pass a limit of at most ${seen.length}`;
        throw new TooLargeError(message, { op: "list", path: directory });
      }
      seen.push(
        withJson({
          id: itemId(item, znode.stat),
          jobId: jobIdOf(item, znode.stat),
          priority: item.priority,
          attempts: attemptsSoFar(item, znode.stat),
          value,
          isValid: decoded.kind === "value",
          data: znode.data,
          ...extra,
        }),
      );
    }
  }
  return seen;
}

/** Lists the claimed items first, then the others in delivery order. */
export async function listItems<Value>(
  client: Client,
  layout: Layout,
  clock: QueueClock,
  format: Format<Value>,
  limit: number,
  callOptions: CallOptions,
): Promise<ListedItem<Value>[]> {
  const [names = [], held = []] = await Promise.all([
    ignoreNoNode(client.children(layout.items, callOptions)),
    ignoreNoNode(client.children(layout.claims, callOptions)),
  ]);
  const claimed = new Set(held);
  // A new sample of the server clock would need a write.
  const nowMs = clock.isFresh ? clock.earliestMs : wallClockMs();
  const rank = ({ name, dueMs = 0 }: ItemName): number => (claimed.has(name) ? -1 : dueMs > nowMs ? dueMs : 0);
  const items = names.map(parseItemName).filter((item) => item !== undefined);
  items.sort((a, b) => rank(a) - rank(b) || compareItems(a, b));
  const readExtra = async (item: ItemName) => {
    const [record, holder] = await Promise.all([
      readDetails(client, keyRecordPath(layout, item), callOptions),
      claimed.has(item.name) ? holderOf(client, claimPath(layout, item), callOptions) : undefined,
    ]);
    return { ...record, dueMs: item.dueMs, holder };
  };
  return readItems(client, { directory: layout.items, items, limit, format, readExtra }, callOptions);
}

export async function readProgress(client: Client, layout: Layout, callOptions: CallOptions): Promise<QueueProgress> {
  const [{ stats, waiting }, directory] = await Promise.all([
    countItems(client, layout, callOptions),
    client.exists(layout.items, callOptions),
  ]);
  return { ...stats, waiting, removed: directory === undefined ? 0 : countRemovedItems(directory) };
}

export async function countItems(
  client: Client,
  layout: Layout,
  callOptions: CallOptions,
): Promise<{ readonly stats: QueueStats; readonly waiting: number }> {
  const [names = [], claims = [], failed] = await Promise.all([
    ignoreNoNode(client.children(layout.items, callOptions)),
    ignoreNoNode(client.children(layout.claims, callOptions)),
    client.exists(layout.failed, callOptions),
  ]);
  const claimed = new Set(claims);
  const stats = { ready: 0, delayed: 0, claimed: 0, failed: failed?.numChildren ?? 0 };
  const nowMs = wallClockMs();
  let waiting = 0;
  for (const name of names) {
    const { dueMs = 0, attempts = 0 } = parseItemName(name) ?? {};
    if (claimed.has(name)) stats.claimed++;
    else if (dueMs <= nowMs) stats.ready++;
    else stats.delayed++;
    if (attempts > 1 ? dueMs <= nowMs + 120_000 : !claimed.has(name) && dueMs <= nowMs) waiting++;
  }
  return { stats, waiting };
}

async function holderOf(client: Client, claim: string, callOptions: CallOptions): Promise<ItemHolder | undefined> {
  const znode = await ignoreNoNode(client.get(claim, callOptions));
  if (znode === undefined) return undefined;
  return withJson({
    id: decodeConsumerId(znode.data),
    sessionId: znode.stat.ephemeralOwner,
    since: Number(znode.stat.ctime),
  });
}
