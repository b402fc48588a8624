/** The type of an item's value depends on the options, which the constructor of a class cannot express. */

import type { Client } from "@quorate/core";
import type { JsonForm } from "@quorate/core/internal";
import type { QueueOptions } from "./options.ts";
import { Queue as QueueClass } from "./queue.ts";

type Converting = { readonly schema: object } | { readonly codec: "text" | "bytes" | object };

interface QueueConstructor {
  /**
   * A queue of JSON values without a schema. Its items have the JSON form of `Value`, in which a `Date` is a string.
   * Sends no request.
   *
   * @throws InvalidArgumentError if the path or an option is invalid; UnsupportedError if the driver has no
   *   transactions or the server is ZooKeeper before 3.6
   */
  new <Value = unknown>(
    client: Client,
    path: string,
    options?: QueueOptions & { readonly codec?: "json" | undefined; readonly schema?: undefined },
  ): Queue<JsonForm<Value>, Value | JsonForm<Value>>;
  /**
   * A queue whose schema or codec turns each `Input` into a `Value`. Sends no request.
   *
   * @throws the errors of a queue without a schema
   */
  new <Value = unknown, Input = Value>(
    client: Client,
    path: string,
    options: QueueOptions<Value, Input> & Converting,
  ): Queue<Value, Input>;
  /**
   * A queue whose options may or may not have a schema or a codec, as those of the type `QueueOptions<Value>` do. Its
   * items have either form. Sends no request.
   *
   * @throws the errors of a queue without a schema
   */
  new <Value = unknown>(
    client: Client,
    path: string,
    options?: QueueOptions<Value, NoInfer<Value>>,
  ): Queue<Value | JsonForm<Value>, Value>;
  /**
   * A queue with both types named, or whose options have a different `Input`. Sends no request.
   *
   * @throws the errors of a queue without a schema
   */
  new <Value = unknown, Input = Value>(
    client: Client,
    path: string,
    options?: QueueOptions<Value, Input>,
  ): Queue<Value, Input>;
  readonly prototype: Queue;
}

/**
 * A distributed work queue. A consumer receives an item as a lease, and the item leaves the queue only when it is
 * acked. The item is redelivered if the consumer releases it or loses its session. Every item is therefore processed at
 * least once, and acked at most once.
 *
 * The queue suits low volumes of valuable work. See `docs/recipes/queues.md` for when to use a message broker instead.
 *
 * After 2^31 puts into a queue that was never empty, the server's sequence counter stops increasing. The queue keeps
 * working, but orders later items by the time of their `put()` on the producer's clock, even if they were delayed or
 * retried. Sequence numbers return after the queue has been empty for a minute.
 *
 * At a hard quota, consumers renew a claim by rewriting the item's ACL. If an operator changes the ACL of an item that
 * has been claimed before, consumers take that for a renewed claim, and wait 21 seconds before they redeliver it.
 *
 * @example
 * ```ts
 * const queue = new Queue<string>(client, "/queues/emails");
 * await queue.put("ada@example.com");
 * await queue.run((item) => console.log(item.value), { concurrency: 10 });
 * ```
 */
export interface Queue<Value = unknown, Input = Value> extends QueueClass<Value, Input> {}

/** Creates a queue whose `put()` accepts an `Input`, and whose items have a `Value`. */
export const Queue: QueueConstructor = QueueClass;
