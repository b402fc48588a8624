import { type Client, type Stat } from "@quorate/core";
import {
  callOptionNames,
  ErrorCode,
  errorFromServer,
  type Format,
  invalidArgument,
  joinPath,
} from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode, withDeadline } from "@quorate/core/recipe";
import { compareItems, type ItemName, itemId, parseItemId, parseItemName } from "./item-name.ts";
import type { Layout } from "./layout.ts";
import { readItems, type SeenItem } from "./listed-item.ts";
import { type ListOptions, listOptions, resolveLimit } from "./options.ts";
import type { Producer, PutRequest } from "./producer.ts";

/** A dead-lettered item. */
export type FailedItem<Value> = SeenItem<Value>;

/** A queue's dead letters: items that exceeded `maxAttempts`, were invalid, or were dead-lettered by a consumer. */
export class FailedItems<Value> {
  readonly #client: Client;
  readonly #layout: Layout;
  readonly #format: Format<Value>;
  readonly #producer: Producer;

  constructor(client: Client, layout: Layout, format: Format<Value>, producer: Producer) {
    this.#client = client;
    this.#layout = layout;
    this.#format = format;
    this.#producer = producer;
  }

  /**
   * Lists the dead-lettered items.
   *
   * @throws TimeoutError, AbortedError; a ServerError such as NoAuthError
   */
  async list(options: ListOptions = {}): Promise<FailedItem<Value>[]> {
    const path = this.#layout.failed;
    const limit = resolveLimit(options, { op: "list", path });
    return withDeadline(options, { op: "list", path, options: listOptions }, async (callOptions) => {
      const names = (await this.#names(callOptions)).map(parseItemName).filter((name) => name !== undefined);
      const items = names.sort(compareItems).slice(0, limit);
      const read = await readItems(this.#client, path, items, this.#format, callOptions);
      return read.filter((item) => item !== undefined);
    });
  }

  /**
   * Moves an item back into the queue, after the other items of its priority, and resets its attempts. Does not wait
   * for capacity.
   *
   * @throws NoNodeError if there is no such dead-lettered item; the errors of `queue.put()`
   */
  retry(id: string, options: CallOptions = {}): Promise<void> {
    return this.#retry("retry", id, options);
  }

  /** @deprecated Use `retry()`. */
  putBack(id: string, options: CallOptions = {}): Promise<void> {
    return this.#retry("putBack", id, options);
  }

  async #retry(op: string, id: string, callOptions: CallOptions): Promise<void> {
    const item = this.#parseId(id, op);
    const path = joinPath(this.#layout.failed, item.name);
    let request: PutRequest | undefined;
    const outcome = (): "unknown" | "not-applied" => (request?.isSent === true ? "unknown" : "not-applied");
    await withDeadline(callOptions, { op, path, options: callOptionNames, outcome }, async (inner) => {
      const { data, stat } = await this.#client.get(path, inner);
      if (!identifies(id, item, stat)) throw errorFromServer(ErrorCode.NO_NODE, { op, path });
      const items = [{ priority: item.priority, delayMs: 0, data: data ?? new Uint8Array() }];
      request = { items, replaces: { path, version: stat.version }, isSent: false };
      await this.#producer.put(request, inner.signal);
    });
  }

  /**
   * Deletes an item permanently. Succeeds if it is already gone.
   *
   * @throws ConnectionLossError (`outcome: "unknown"`); a ServerError such as NoAuthError; TimeoutError, AbortedError
   */
  async delete(id: string, options: CallOptions = {}): Promise<void> {
    const item = this.#parseId(id, "delete");
    const path = joinPath(this.#layout.failed, item.name);
    await withDeadline(options, { op: "delete", path, options: callOptionNames }, async (inner) => {
      const stat = await this.#client.exists(path, inner);
      // A lagging server may not have the item yet. Passing a version lets the client retry the deletion.
      const isOther = stat === undefined ? id !== item.name : !identifies(id, item, stat);
      if (!isOther) await ignoreNoNode(this.#client.delete(path, { ...inner, version: stat?.version ?? 0 }));
    });
  }

  #parseId(id: string, op: string): ItemName {
    const item = typeof id === "string" ? parseItemId(id) : undefined;
    if (item !== undefined) return item;
    throw invalidArgument("id", "the id of a queue item", id, { op, path: this.#layout.failed });
  }

  async #names(callOptions: CallOptions): Promise<readonly string[]> {
    return (await ignoreNoNode(this.#client.children(this.#layout.failed, callOptions))) ?? [];
  }
}

/** Whether the id refers to this znode, and not to an earlier one with the same legacy name. */
function identifies(id: string, item: ItemName, stat: Stat): boolean {
  return id === item.name || id === itemId(item, stat);
}
