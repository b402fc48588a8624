import { hostname } from "node:os";
import { pid } from "node:process";
import { type Client, InvalidArgumentError } from "@quorate/core";
import {
  callOptionNames,
  checkClient,
  checkedSchema,
  checkOptions,
  cleanupTimeoutMs,
  codecOf,
  Format,
  requireCapability,
  stoppable,
  suspendedPolicy,
  validatePath,
  withCallerSignal,
} from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import { Capacity } from "./capacity.ts";
import { QueueClock } from "./clock.ts";
import { Consumer, type ConsumerParts } from "./consumer.ts";
import { FailedItems } from "./failed-items.ts";
import { ItemNamer } from "./item-name.ts";
import { ItemsView } from "./items-view.ts";
import { Layout } from "./layout.ts";
import { type ListedItem, listedItems } from "./listed-item.ts";
import { MarkerPool } from "./marker.ts";
import {
  type ConsumeOptions,
  checkedCount,
  checkedDelay,
  checkedLimit,
  checkedPriority,
  InvalidItemError,
  type ListOptions,
  listOptions,
  type PutOptions,
  putOptions,
  type QueueOptions,
  type QueueStats,
  queueOptions,
  statsOf,
} from "./options.ts";
import { Producer, type PutItem } from "./producer.ts";
import { LeasedItem, type QueueItem } from "./queue-item.ts";
import { RenewalObserver } from "./renewed-claim.ts";
import { Requeuer } from "./requeuer.ts";

/**
 * A queue of work for several processes. An item is handed out as a lease and leaves the queue only when it is acked. It comes back when its
 * consumer gives it back or loses its session. So every item is processed at least once, and acked exactly once.
 *
 * For small amounts of valuable work: see `docs/recipes/queues.md` for when to use a message broker instead.
 */
export class Queue<Value = unknown, Input = Value> {
  readonly path: string;
  /** The items that were set aside. */
  readonly failed: FailedItems<Value>;
  readonly #client: Client;
  readonly #layout: Layout;
  readonly #format: Format<Value>;
  readonly #maxItems: number;
  readonly #producer: Producer;
  readonly #consuming: ConsumerParts<Value>;

  /**
   * Opens nothing.
   *
   * @throws InvalidArgumentError on a bad path or option; UnsupportedError if the driver has no transactions, or the server is older than 3.6
   */
  constructor(client: Client, path: string, options: QueueOptions<Value, Input> = {}) {
    checkClient(client, { op: "new Queue", path });
    const context = { op: "queue", path };
    validatePath(path, context.op);
    checkOptions(options, queueOptions, { op: "new Queue", path });
    const { maxItems = Number.POSITIVE_INFINITY, maxAttempts = 5 } = options;
    const { id = `${pid}@${hostname()}` } = options;
    if (typeof id !== "string" || id === "") throw new InvalidArgumentError("id is not a text", context);
    checkedCount("maxItems", maxItems, context);
    checkedCount("maxAttempts", maxAttempts, context);
    const onSuspended = suspendedPolicy(options.onSuspended, context);
    this.#format = new Format<Value>(codecOf(options.codec ?? "json", context), checkedSchema(options.schema, context));
    requireCapability(client, "transactions", context);
    requireCapability(client, "persistent-watches", context);
    this.path = path;
    this.#client = client;
    this.#maxItems = maxItems;
    const layout = new Layout(path, options.acl);
    const clock = new QueueClock(layout);
    const namer = new ItemNamer();
    this.#layout = layout;
    this.#producer = new Producer({ client, layout, clock, namer, capacity: new Capacity(client, layout, maxItems) });
    this.#consuming = {
      client,
      layout,
      view: new ItemsView(client, layout, clock),
      markers: new MarkerPool(client, layout, layout.root, "take"),
      renewals: new RenewalObserver(),
      requeuer: new Requeuer(layout, clock, namer),
      format: this.#format,
      settings: { consumerId: id, maxAttempts, onSuspended },
    };
    this.failed = new FailedItems(client, this.#layout, this.#format, this.#producer);
  }

  /**
   * Puts a value. Resolves when the servers have it. A lost answer neither loses nor doubles the value. Waits for a connection, and with
   * `maxItems` for room.
   *
   * @throws InvalidItemError; InvalidArgumentError; TooLargeError; TimeoutError, AbortedError, with the `outcome`; SessionExpiredError or
   *   ClosedError, `outcome: "unknown"`, if the session ended before the result was known, ConnectionLossError if the queue was deleted meanwhile;
   *   ServerError such as NoAuthError
   */
  put(value: Input, options: PutOptions = {}): Promise<void> {
    return this.#put("put", [value], options);
  }

  /**
   * Puts several values in one transaction: all or none, and right behind each other.
   *
   * @throws as `put()`
   */
  async putMany(values: Iterable<Input>, options: PutOptions = {}): Promise<void> {
    await this.#put("putMany", [...values], options);
  }

  /**
   * Hands out items, one at a time. If the loop asks for the next item, or is left, without an ack or a release, the item is given back. For
   * several items at once, run several loops; those of one Queue share their view of it. Outlives sessions. Finishes when the client is closed,
   * or when `signal` aborts: then the loop keeps the item that it holds until it asks for the next one.
   *
   * @throws TimeoutError if no item comes in time; a refusal that will not pass, such as NoAuthError
   */
  consume(options: ConsumeOptions = {}): AsyncIterableIterator<QueueItem<Value>, void, undefined> {
    checkOptions(options, callOptionNames, { op: "consume", path: this.path });
    const items = stoppable(options.signal, (signal) => this.#items(signal, options.timeoutMs));
    // The iteration drops an item that arrives after an abort, so only this outermost step knows that the caller receives it.
    const delivered: AsyncIterableIterator<QueueItem<Value>, void, undefined> = {
      ...items,
      next: async () => {
        const result = await items.next();
        return result.done === true ? result : { done: false, value: LeasedItem.deliver(result.value) };
      },
      [Symbol.asyncIterator]: () => delivered,
    };
    return delivered;
  }

  /**
   * Waits for one item. The caller holds it until it is acked or given back, or its lease is lost.
   *
   * @throws TimeoutError, AbortedError; ClosedError; ServerError such as NoAuthError
   */
  async take(callOptions: CallOptions = {}): Promise<QueueItem<Value>> {
    return LeasedItem.deliver(await this.#inTime("take", callOptions, (signal) => this.#take(signal)));
  }

  /** The number of items in the queue, including delayed ones and those that consumers hold. One request. */
  async size(callOptions: CallOptions = {}): Promise<number> {
    checkOptions(callOptions, callOptionNames, { op: "size", path: this.path });
    return (await this.#client.exists(this.#layout.items, callOptions))?.numChildren ?? 0;
  }

  /** The number of items in each state. Lists the whole queue. */
  stats(callOptions: CallOptions = {}): Promise<QueueStats> {
    return withDeadline(callOptions, { op: "stats", path: this.path, options: callOptionNames }, (inner) =>
      statsOf(this.#client, this.#layout, inner),
    );
  }

  /**
   * The items in the queue, without taking any: first those that consumers hold, then the others in the order of delivery. Lists the whole
   * queue, and reads the items that it returns.
   *
   * @throws TimeoutError, AbortedError; ServerError such as NoAuthError
   */
  async list(options: ListOptions = {}): Promise<ListedItem<Value>[]> {
    const context = { op: "list", path: this.path };
    const limit = checkedLimit(options, context);
    return withDeadline(options, { ...context, options: listOptions }, (callOptions) =>
      listedItems(this.#client, this.#layout, this.#format, limit, callOptions),
    );
  }

  async #put(op: string, values: readonly Input[], options: PutOptions): Promise<void> {
    const context = { op, path: this.path };
    const { priority = 0, delayMs = 0 } = options;
    checkedPriority(priority, context);
    checkedDelay(delayMs, context);
    if (values.length > this.#maxItems) {
      throw new InvalidArgumentError(`${values.length} items never fit into maxItems ${this.#maxItems}`, context);
    }
    const unit = { items: [] as PutItem[], isSent: false };
    const outcome = (): "unknown" | "not-applied" => (unit.isSent ? "unknown" : "not-applied");
    await withCallerSignal(options, { ...context, options: putOptions, outcome }, async ({ signal }) => {
      for (const value of values) unit.items.push({ priority, delayMs, data: await this.#encoded(value, context) });
      if (unit.items.length > 0) await this.#producer.put(unit, signal);
    });
  }

  async #encoded(value: Input, context: { readonly op: string; readonly path: string }): Promise<Uint8Array> {
    const written = await this.#format.write(value);
    if (written.kind === "value") return written.data;
    throw new InvalidItemError(`${context.op} ${context.path}: the value is refused`, { ...context, ...written });
  }

  async *#items(
    signal: AbortSignal,
    timeoutMs: number | undefined,
  ): AsyncGenerator<LeasedItem<Value>, void, undefined> {
    const leave = this.#consuming.view.enter();
    const consumer = new Consumer(this.#consuming);
    const next = (inner = signal): Promise<LeasedItem<Value>> => consumer.next(inner);
    try {
      for (;;) {
        const item = await (timeoutMs === undefined ? next() : this.#inTime("consume", { signal, timeoutMs }, next));
        try {
          yield item;
        } finally {
          await item[Symbol.asyncDispose]();
        }
      }
    } catch (error) {
      if (this.#client.state !== "closed") throw error;
    } finally {
      leave();
    }
  }

  /** Gives an item back that comes after its caller has given up. */
  #inTime(
    op: string,
    callOptions: CallOptions,
    wait: (signal: AbortSignal | undefined) => Promise<LeasedItem<Value>>,
  ): Promise<LeasedItem<Value>> {
    return withDeadline<LeasedItem<Value>>(
      callOptions,
      { op, path: this.path, options: callOptionNames },
      ({ signal }) => wait(signal),
      (item) => item[Symbol.asyncDispose](),
      cleanupTimeoutMs(this.#client),
    );
  }

  async #take(signal: AbortSignal = new AbortController().signal): Promise<LeasedItem<Value>> {
    const leave = this.#consuming.view.enter();
    try {
      return await new Consumer(this.#consuming).next(signal);
    } finally {
      leave();
    }
  }
}
