import { createHash } from "node:crypto";
import { type Stat, systemRandom } from "@quorate/core";
import { hex, nodeName, wallClockMs } from "@quorate/core/internal";

/**
 * The fields encoded in an item's name, which let consumers sort items without reading them.
 *
 * @internal
 */
export interface ItemName {
  readonly name: string;
  readonly priority: number;
  /** The server time of the earliest delivery, in milliseconds since the epoch. */
  readonly dueMs: number | undefined;
  /** The number of attempts under earlier names. */
  readonly attempts: number;
  /**
   * The creation time of the directory that assigned the sequence number: a recreated directory counts from 0. It is 0
   * in a legacy name.
   */
  readonly generation: number;
  /** Makes the name unique, and starts with the job id. Undefined in a legacy name (formats 1 and 2). */
  readonly token: string | undefined;
  /** The sequence number that the server assigned, an int32. */
  readonly sequence: number;
}

/** Earlier releases could write `a-1-`, which stands for no attempts. */
const pattern =
  /^q(-?\d{1,5})-(?:t(\d{1,16})-)?(?:a(\d{1,10})-|a-1-)?(?:g([\da-z]{1,10})-([\da-z]{18,20})-)?(-\d{9,10}|\d{10})$/;

/**
 * Parses the name or path of an item's znode. Returns undefined if it is not an item's.
 *
 * @internal
 */
export function parseItemName(pathOrName: string): ItemName | undefined {
  const name = nodeName(pathOrName);
  const parts = pattern.exec(name);
  if (parts === null) return undefined;
  const [, priority, due, attempts, generation, token, sequence] = parts;
  return {
    name,
    priority: Number(priority),
    dueMs: due === undefined ? undefined : Number(due),
    attempts: Number(attempts ?? 0),
    generation: Number.parseInt(generation ?? "0", 36),
    token,
    sequence: Number(sequence),
  };
}

export interface NewItem {
  readonly priority: number;
  readonly dueMs?: number | undefined;
  readonly attempts?: number | undefined;
  /** Default: a new token without a record. */
  readonly token?: string | undefined;
}

/** Ends the token of an item that has a record. The random digits are hexadecimal, so no other token ends with it. */
const recordSuffix = "x";

/**
 * The token, if the item has a record: a znode in another directory with the item's key or reason. The item's
 * own data stays the encoded value, and other items need no second read.
 */
export function recordToken({ token }: ItemName): string | undefined {
  return token?.endsWith(recordSuffix) === true ? token : undefined;
}

/**
 * An item's token is its job id, a move digit and the record suffix. It must fit 20 characters, because consumers of
 * earlier releases ignore an item with a longer one.
 */
const jobIdLength = 18;
/** The values of the move digit are 0 to 9 and a to w, which excludes the record suffix. */
export const moveDigits = 33;

/**
 * The `jobId` of a queue item or dead letter. Only a legacy name needs the stat.
 *
 * @internal
 */
export function jobIdOf({ name, token }: ItemName, { czxid, ctime }: Pick<Stat, "czxid" | "ctime">): string {
  return (token ?? createHash("sha256").update(`${name} ${czxid} ${ctime}`).digest("hex")).slice(0, jobIdLength);
}

/**
 * Returns a function that generates tokens for an item's move to or from the dead letters. They keep the job id and
 * advance the move digit, so that a late cleanup of an earlier record cannot delete the new one.
 */
export function tokenGeneratorForMove(item: ItemName, stat: Stat, hasRecord: boolean): () => string {
  let digit = Number.parseInt(item.token?.[jobIdLength] ?? "0", moveDigits) || 0;
  return () => jobIdOf(item, stat) + (++digit % moveDigits).toString(moveDigits) + (hasRecord ? recordSuffix : "");
}

/** Generates item names that never repeat. */
export class ItemNamer {
  #lastMs = 0;

  /**
   * The part of the name to which the server appends the sequence number.
   *
   * @param directory the stat of the item's directory; undefined if the session has no read permission for it
   */
  prefix({ priority, dueMs, attempts = 0, token = this.#token() }: NewItem, directory: Stat | undefined): string {
    const generation = Math.max(0, Number(directory?.ctime ?? 0)).toString(36);
    const due = dueMs === undefined ? "" : `t${dueMs}-`;
    return `q${priority}-${due}${attempts > 0 ? `a${attempts}-` : ""}g${generation}-${token}-`;
  }

  /** A new token for an item with a record. */
  recordToken(): string {
    return this.#token() + recordSuffix;
  }

  #token(): string {
    // The time only orders items whose sequence numbers are equal. The random digits make the token unique.
    this.#lastMs = Math.max(this.#lastMs + 1, Math.floor(wallClockMs()));
    return this.#lastMs.toString(36).padStart(8, "0") + systemRandom.uuid().slice(-10);
  }
}

/** Sorts the higher priority first, and within one priority the older item. */
export function compareItems(a: ItemName, b: ItemName): number {
  const order = b.priority - a.priority || a.generation - b.generation;
  if (order !== 0) return order;
  // Legacy names may come from a server before 3.6, whose counter wraps.
  if (a.token === undefined && b.token === undefined) return (a.sequence - b.sequence) | 0;
  if (a.token === undefined || b.token === undefined) return a.token === undefined ? -1 : 1;
  return saturated(a.sequence) - saturated(b.sequence) || Number(a.token > b.token) - Number(a.token < b.token);
}

/** The counter stays at 2^31 - 1. From then on, creates that are in flight together also get negative numbers. */
function saturated(sequence: number): number {
  return sequence < 0 ? 2 ** 31 - 1 : sequence;
}

/** An id that never repeats: the name, and for a legacy name also the czxid. */
export function itemId({ name, token }: ItemName, { czxid }: Pick<Stat, "czxid">): string {
  return token === undefined ? `${name}@${hex(czxid)}` : name;
}

/** Parses the name in an item id. Also accepts a legacy name without the czxid. */
export function parseItemId(id: string): ItemName | undefined {
  return id.includes("/") ? undefined : parseItemName(id.replace(/@0x[\da-f]{1,16}$/, ""));
}

/**
 * The number of deliveries so far. The name holds those under earlier names, and the version counts the claims under
 * this name. A claim is refunded by creating and deleting a child, which adds 2 to the cversion.
 */
export function attemptsSoFar({ attempts }: ItemName, { version, cversion }: Stat): number {
  return attempts + Math.max(0, version - Math.floor(cversion / 2));
}
