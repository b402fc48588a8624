import { type Acl, type Backoff, type SuspendedPolicy } from "@quorate/core";
import {
  type BackoffOptions,
  type BuiltInCodecName,
  type Codec,
  checkInteger,
  checkNumber,
  checkOptions,
  defineCallOptions,
  defineOptions,
  invalidArgument,
  type OptionNames,
  resolveBackoff,
} from "@quorate/core/internal";
import type { ErrorContext } from "@quorate/core/recipe";
import { type CallOptions, InvalidValueError } from "@quorate/core/recipe";
import type { StandardSchemaV1 } from "@standard-schema/spec";

export interface QueueOptions<Value = unknown, Input = Value> {
  /** Converts values to bytes. Default `"json"`. */
  readonly codec?: BuiltInCodecName | Codec<Value> | undefined;
  /**
   * A Standard Schema, for example from zod, valibot or arktype. Values are validated when they are put and when they
   * are taken. Default: any value that the codec can encode.
   */
  readonly schema?: StandardSchemaV1<Input, Value> | undefined;
  /**
   * The queue's capacity, including delayed and claimed items. `put()` blocks while the queue is full. The limit is
   * exact only if all producers set it, and `failed.retry()` ignores it. Default: no limit.
   */
  readonly maxItems?: number | undefined;
  /**
   * Attempts until dead-lettering, or `Infinity`. Only consumers use it; `run()` adds some after crashes. Default 5.
   *
   * A claim counts as an attempt even if the consumer dies or loses its session before the callback starts. To other
   * processes, that failure looks like a crash in the job. A claim does not count if an abort, a timeout or
   * `client.close()` kept the item from reaching the caller.
   */
  readonly maxAttempts?: number | undefined;
  /**
   * The ACL of every znode that the queue creates, including claims and missing parents. It must grant the read, write,
   * create and delete permissions to all producers and consumers. Default: the client's ACL.
   */
  readonly acl?: readonly Acl[] | undefined;
  /** Shows other clients which consumer has claimed an item. Default `<pid>@<hostname>`. */
  readonly id?: string | undefined;
  /**
   * What happens to a claimed item when the connection is lost but the session may still be alive. Default
   * `hold-until-deadline`, which holds it until `item.validUntil`.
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
  /**
   * An integer from -9999 to 9999. Items with a higher priority are delivered first. Within one priority the order is
   * first in, first out, but only approximately when several consumers compete. Default 0.
   */
  readonly priority?: number | undefined;
  /** The delay before the earliest delivery, in milliseconds on the server clock. At most ten years. Default 0. */
  readonly delayMs?: number | undefined;
  /**
   * While an item with this key is waiting, delayed or claimed, the put adds nothing and resolves with
   * `{ added: false }`. Any string with a `length` of at most 4,096. `putMany()` rejects this option. A key adds two
   * znodes to its item, and one read to each delivery.
   */
  readonly key?: string | undefined;
}

/** The result of a put with a `key`. */
export interface PutResult {
  /** False if the queue already had an item with the key. That item is unchanged. */
  readonly added: boolean;
}

export const putOptions: OptionNames<PutOptions> = defineCallOptions({
  key: true,
  priority: true,
  delayMs: true,
  signal: true,
  timeoutMs: true,
});

export interface ConsumeOptions {
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined;
  /** The longest wait for each item, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
}

export interface QueueRunOptions {
  /** The maximum number of items that are claimed and processed concurrently, from 1 to 10,000. Default 1. */
  readonly concurrency?: number | undefined;
  /**
   * The time limit of one callback, in milliseconds. After it, `item.signal` aborts with a TimeoutError, and the
   * attempt has failed. At most 24 days, or `Infinity`. Default: no limit.
   */
  readonly itemTimeoutMs?: number | undefined;
  /**
   * The delays before a failed item is delivered again. They double with each attempt. Default: from 1 second to
   * 1 minute.
   */
  readonly backoff?: Backoff | undefined;
  /** Stops the loop. The items in flight finish first, and their signals do not abort. */
  readonly signal?: AbortSignal | undefined;
}

const runOptions: OptionNames<QueueRunOptions> = defineOptions({
  concurrency: true,
  itemTimeoutMs: true,
  backoff: true,
  signal: true,
});

/** The options of `run()`, with their defaults. */
export interface RunSettings {
  readonly concurrency: number;
  readonly itemTimeoutMs: number;
  readonly backoff: BackoffOptions;
}

/** @throws InvalidArgumentError */
export function resolveRunOptions(options: QueueRunOptions, context: ErrorContext): RunSettings {
  checkOptions(options, runOptions, context);
  const { concurrency = 1, itemTimeoutMs = Number.POSITIVE_INFINITY, signal } = options;
  if (signal !== undefined && typeof signal?.aborted !== "boolean") {
    throw invalidArgument("signal", "an AbortSignal", signal, context);
  }
  checkInteger("concurrency", concurrency, { min: 1, max: 10_000 }, context);
  if (itemTimeoutMs !== Number.POSITIVE_INFINITY) {
    checkNumber("itemTimeoutMs", itemTimeoutMs, { above: 0, max: 2 ** 31 - 1 }, context);
  }
  return { concurrency, itemTimeoutMs, backoff: resolveBackoff(options.backoff, context) };
}

export interface ListOptions extends CallOptions {
  /** The maximum number of items to return, from the head of the list. Default: no limit. */
  readonly limit?: number | undefined;
}

export const listOptions: OptionNames<ListOptions> = defineCallOptions({ limit: true, signal: true, timeoutMs: true });

/** The settings that consumers use. */
export interface QueueSettings {
  readonly consumerId: string;
  readonly maxAttempts: number;
  readonly onSuspended: SuspendedPolicy;
}

/** The number of items in each state. The counts come from consecutive listings, not from one snapshot. */
export interface QueueStats {
  /** Unclaimed items that have no delay, or are due by the local clock. */
  readonly ready: number;
  /** Items that were put or released with a delay, and are not due yet. */
  readonly delayed: number;
  /** Items that consumers have claimed. */
  readonly claimed: number;
  /** Dead-lettered items. */
  readonly failed: number;
}

/** The counts that show whether consumers keep up with a queue. */
export interface QueueProgress extends QueueStats {
  /** Unclaimed items that are due by the local clock, and jobs that failed twice and are due within two minutes. */
  readonly waiting: number;
  /**
   * How many jobs have been acked, dead-lettered or deleted, by any process. A retry does not count. Only a change is
   * meaningful: the count restarts when the servers remove the directory of an empty queue.
   */
  readonly removed: number;
}

const maxPriority = 9_999;
/** Ten years. The limit keeps a due time within the range of a safe integer and of an item's name. */
const maxDelayMs = 315_360_000_000;

/** @throws InvalidArgumentError */
export function checkPriority(priority: number, context: ErrorContext): void {
  checkInteger("priority", priority, { min: -maxPriority, max: maxPriority }, context);
}

/** @throws InvalidArgumentError */
export function checkDelay(delayMs: number, context: ErrorContext): void {
  checkNumber("delayMs", delayMs, { min: 0, max: maxDelayMs }, context);
}

/** @throws InvalidArgumentError */
export function checkCount(option: string, value: number, context: ErrorContext): void {
  if ((Number.isInteger(value) && value >= 1) || value === Number.POSITIVE_INFINITY) return;
  throw invalidArgument(option, "an integer >= 1 or Infinity", value, context);
}

/** @throws InvalidArgumentError */
export function resolveLimit({ limit = Number.POSITIVE_INFINITY }: ListOptions, context: ErrorContext): number {
  if (limit >= 1) return limit;
  throw invalidArgument("limit", "a number >= 1", limit, context);
}
/** A value failed the queue's schema, or the codec could not encode it. Nothing was put. */
export class InvalidItemError extends InvalidValueError {
  static override readonly name: string = "InvalidItemError";
  readonly code = "ITEM_INVALID";
}
