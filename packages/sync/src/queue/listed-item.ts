import { type Client, TooLargeError } from "@quorate/core";
import { DecodedSize, type Format, joinPath } from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode } from "@quorate/core/recipe";
import { claimPath } from "./claim.ts";
import { attemptsSoFar, compareItems, type ItemName, itemId, parseItemName } from "./item-name.ts";
import type { Layout } from "./layout.ts";

/** An item as others see it without taking it. */
export interface SeenItem<Value> {
  readonly id: string;
  readonly priority: number;
  /** The number of times that it was handed out. */
  readonly attempts: number;
  /** Undefined if the data is invalid: see `isValid`. */
  readonly value: Value | undefined;
  /** Whether the codec can read it and it fits the schema. */
  readonly isValid: boolean;
  /** The data as it was put. */
  readonly data: Uint8Array | null;
}

/** The consumer that has an item in hand. */
export interface ItemHolder {
  /** The `id` option of its Queue. Undefined for consumers of earlier versions, which write none. */
  readonly id: string | undefined;
  /** The session that its claim belongs to. */
  readonly sessionId: bigint;
  /** The time when it got the item, milliseconds since 1970 by the servers' clock: for people to read. */
  readonly since: number;
}

/** An item that is in the queue. */
export interface ListedItem<Value> extends SeenItem<Value> {
  /** The earliest delivery, milliseconds since 1970 by the servers' clock. Undefined: at once. */
  readonly dueMs: number | undefined;
  /** The consumer that holds it; undefined if none does. */
  readonly holder: ItemHolder | undefined;
}

/** The data of a claim's znode: a unique text, and the consumer's id. */
export function claimText(unique: string, id: string): string {
  return `${unique} ${id}`;
}

/** The consumer's id in the data of a claim's znode. Undefined for consumers of earlier versions, which write none. */
export function claimantIn(data: Uint8Array | null): string | undefined {
  return /^\S+ (.*)$/s.exec(Buffer.from(data ?? []).toString())?.[1];
}

/** The limit on the estimated size of all decoded values of one listing. */
const maxListedBytes = 64 * 1024 * 1024;

/**
 * Reads and decodes items. The result has undefined for an item that is gone.
 *
 * @throws TooLargeError if the decoded values together exceed the limit
 */
export async function readItems<Value>(
  client: Client,
  directory: string,
  items: readonly ItemName[],
  format: Format<Value>,
  callOptions: CallOptions,
): Promise<(SeenItem<Value> | undefined)[]> {
  const znodes = await Promise.all(
    items.map(({ name }) => ignoreNoNode(client.get(joinPath(directory, name), callOptions))),
  );
  const seen: (SeenItem<Value> | undefined)[] = [];
  const size = new DecodedSize(Number.POSITIVE_INFINITY);
  for (const [index, item] of items.entries()) {
    const znode = znodes[index];
    const reading = znode && (await format.read(znode.data));
    const value = reading?.kind === "value" ? reading.value : undefined;
    if (!ArrayBuffer.isView(value)) size.addValue(value);
    if (size.bytes > maxListedBytes) {
      const message = `list ${directory}: the decoded values exceed ${maxListedBytes} bytes; pass a limit of at most ${index}`;
      throw new TooLargeError(message, { op: "list", path: directory });
    }
    seen.push(
      znode && {
        id: itemId(item, znode.stat),
        priority: item.priority,
        attempts: attemptsSoFar(item, znode.stat),
        value,
        isValid: reading?.kind === "value",
        data: znode.data,
      },
    );
  }
  return seen;
}

/** The items, first those that consumers hold, then the others in the order of delivery. */
export async function listedItems<Value>(
  client: Client,
  layout: Layout,
  format: Format<Value>,
  limit: number,
  callOptions: CallOptions,
): Promise<ListedItem<Value>[]> {
  const [names = [], held = []] = await Promise.all([
    ignoreNoNode(client.children(layout.items, callOptions)),
    ignoreNoNode(client.children(layout.claims, callOptions)),
  ]);
  const claimed = new Set(held);
  const rank = ({ name, dueMs = 0 }: ItemName): number => (claimed.has(name) ? -1 : dueMs);
  const items = names.map(parseItemName).filter((item) => item !== undefined);
  const first = items.sort((a, b) => rank(a) - rank(b) || compareItems(a, b)).slice(0, limit);
  const [seen, holders] = await Promise.all([
    readItems(client, layout.items, first, format, callOptions),
    Promise.all(
      first.map(async (item) =>
        claimed.has(item.name) ? holderOf(client, claimPath(layout, item), callOptions) : undefined,
      ),
    ),
  ]);
  return seen.flatMap((item, index) => (item ? { ...item, dueMs: first[index]?.dueMs, holder: holders[index] } : []));
}

async function holderOf(client: Client, claim: string, callOptions: CallOptions): Promise<ItemHolder | undefined> {
  const znode = await ignoreNoNode(client.get(claim, callOptions));
  if (znode === undefined) return undefined;
  return { id: claimantIn(znode.data), sessionId: znode.stat.ephemeralOwner, since: Number(znode.stat.ctime) };
}
