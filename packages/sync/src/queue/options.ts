import { type Acl, type Client, InvalidArgumentError, type SuspendedPolicy } from "@quorate/core";
import {
  type BuiltInCodecName,
  type Codec,
  defineCallOptions,
  defineOptions,
  type OptionNames,
} from "@quorate/core/internal";
import { type CallOptions, InvalidValueError, ignoreNoNode } from "@quorate/core/recipe";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import { parseItemName } from "./item-name.ts";
import type { Layout } from "./layout.ts";

export interface QueueOptions<Value = unknown, Input = Value> {
  /** Converts values to bytes. Default `"json"`. */
  readonly codec?: BuiltInCodecName | Codec<Value> | undefined;
  /**
   * A Standard Schema, such as one of zod, valibot or arktype. Values must fit it when they are put and when they are taken. Default: any value
   * that the codec can write.
   */
  readonly schema?: StandardSchemaV1<Input, Value> | undefined;
  /**
   * The largest number of items, including delayed ones and those that consumers hold: `put()` waits for room. The bound is exact only if all
   * producers of the queue set it. Items put back from those set aside do not wait. Default: no bound.
   */
  readonly maxItems?: number | undefined;
  /** An item that was handed out this many times without an ack is set aside. Default 5. `Infinity`: never. */
  readonly maxAttempts?: number | undefined;
  /**
   * The ACL of the items, and of missing directories. Consumers must be allowed to read and write the items. If services of different identities
   * put and take, use an ACL for all of them. Default the client's.
   */
  readonly acl?: readonly Acl[] | undefined;
  /** The name of the consumers, so that others can see which one has an item. Default process id and host. */
  readonly id?: string | undefined;
  /**
   * The policy for a held item when the connection goes away while the session may live. Default `hold-until-deadline`: held up to
   * `item.validUntil`.
   */
  readonly onSuspended?: SuspendedPolicy | undefined;
}

export const queueOptions: OptionNames<QueueOptions> = defineOptions({
  codec: true,
  schema: true,
  maxItems: true,
  maxAttempts: true,
  acl: true,
  id: true,
  onSuspended: true,
});

export interface PutOptions extends CallOptions {
  /** A whole number within -9 999..9 999; the highest is taken first. Default 0. */
  readonly priority?: number | undefined;
  /** The delay before the earliest delivery, milliseconds by the servers' clock; at most ten years. Default 0. */
  readonly delayMs?: number | undefined;
}

export const putOptions: OptionNames<PutOptions> = defineCallOptions({
  priority: true,
  delayMs: true,
  signal: true,
  timeoutMs: true,
});

export interface ConsumeOptions {
  /** Finishes the iteration. */
  readonly signal?: AbortSignal | undefined;
  /** The longest wait for each item, milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

export interface ListOptions extends CallOptions {
  /** The largest number of items to list; the first ones come first. Default 100. */
  readonly limit?: number | undefined;
}

export const listOptions: OptionNames<ListOptions> = defineCallOptions({ limit: true, signal: true, timeoutMs: true });

/** The settings that consumers use. */
export interface QueueSettings {
  readonly consumerId: string;
  readonly maxAttempts: number;
  readonly onSuspended: SuspendedPolicy;
}

/** The number of items in each state, from two listings taken right after each other. */
export interface QueueStats {
  /** Items that are available now. */
  readonly ready: number;
  /** Items that were put, or given back, with a delay. They count here until they are handed out, even if they are due by now. */
  readonly delayed: number;
  /** Items that consumers hold. */
  readonly claimed: number;
  /** Items that were set aside. */
  readonly failed: number;
}

interface Subject {
  readonly op: string;
  readonly path: string;
}

const maxPriority = 9_999;
/** Ten years. It keeps a due time within the numbers that JavaScript and the name of an item can hold. */
const maxDelayMs = 315_360_000_000;

/** @throws InvalidArgumentError */
export function checkedPriority(priority: number, context: Subject): void {
  if (Number.isInteger(priority) && Math.abs(priority) <= maxPriority) return;
  throw refused("priority", priority, `a whole number within ${-maxPriority}..${maxPriority}`, context);
}

/** @throws InvalidArgumentError */
export function checkedDelay(delayMs: number, context: Subject): void {
  if (typeof delayMs === "number" && delayMs >= 0 && delayMs <= maxDelayMs) return;
  throw refused("delayMs", delayMs, `a number of milliseconds within 0..${maxDelayMs}`, context);
}

/** @throws InvalidArgumentError */
export function checkedCount(option: string, value: number, context: Subject): void {
  if ((Number.isInteger(value) && value >= 1) || value === Number.POSITIVE_INFINITY) return;
  throw refused(option, value, "a whole number from 1 up, or Infinity", context);
}

/** @throws InvalidArgumentError */
export function checkedLimit({ limit = 100 }: ListOptions, context: Subject): number {
  if (limit >= 1) return limit;
  throw refused("limit", limit, "a number from 1 up", context);
}

function refused(option: string, value: unknown, wanted: string, context: Subject): InvalidArgumentError {
  return new InvalidArgumentError(`${option} ${String(value)} is not ${wanted}`, context);
}

export async function statsOf(
  client: Client,
  { items, claims, failed }: Layout,
  callOptions: CallOptions,
): Promise<QueueStats> {
  const [names, held, aside] = await Promise.all([
    namesIn(client, items, callOptions),
    namesIn(client, claims, callOptions),
    client.exists(failed, callOptions),
  ]);
  const taken = new Set(held);
  const stats = { ready: 0, delayed: 0, claimed: 0, failed: aside?.numChildren ?? 0 };
  for (const name of names) {
    if (taken.has(name)) stats.claimed++;
    else if (parseItemName(name)?.dueMs === undefined) stats.ready++;
    else stats.delayed++;
  }
  return stats;
}

async function namesIn(client: Client, directory: string, callOptions: CallOptions): Promise<readonly string[]> {
  return (await ignoreNoNode(client.children(directory, callOptions))) ?? [];
}

/** A value that does not fit the queue's schema, or that its codec cannot write. Nothing was put. */
export class InvalidItemError extends InvalidValueError {
  static override readonly name: string = "InvalidItemError";
  readonly code = "ITEM_INVALID";
}
