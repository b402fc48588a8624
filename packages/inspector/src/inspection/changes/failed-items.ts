import { type Client, NodeExistsError, NoNodeError } from "@quorate/core";
import { hasUnknownOutcome, hex, joinPath, messageOf, quorumRead } from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode } from "@quorate/core/recipe";
import { type FailedItems, parseItemName, Queue } from "@quorate/sync";
import { deadLettersIn } from "../layouts/dead-letters.ts";
import type { ZnodeTree } from "../layouts/layout.ts";
import { ChangeRefusedError, PartialChangeError } from "./change-refused-error.ts";
import { conflict, itemGone } from "./conflict.ts";

/** A retry reads the item's payload, which may have 1 MB. */
const concurrentItems = 32;

interface QueueContext {
  readonly client: Client;
  readonly tree: ZnodeTree;
}

/** The dead letters that were created up to a zxid, and how many of them the user saw. */
export interface Selection {
  readonly upTo?: bigint;
  readonly count?: number;
}

export function deadLettersOf(client: Client, path: string): FailedItems<unknown> {
  return new Queue(client, path, { codec: "bytes" }).failed;
}

/** @throws BadVersionError if the item is gone, because it may have been retried */
export async function discardOne(context: QueueContext, path: string, id: string, options: CallOptions): Promise<void> {
  const { client } = context;
  const op = "discard-failed-item";
  const [name = id, czxid] = id.split("@");
  const isListed = (await namesIn(client, path, options)).has(name);
  // A name without a token can repeat.
  const stat =
    isListed && czxid !== undefined ? await client.exists(joinPath(path, `failed/${name}`), options) : undefined;
  if (stat !== undefined && hex(stat.czxid) !== czxid) throw conflict(op, path, "another item has its name by now");
  // Also validates the id.
  const isDeleted = await deadLettersOf(client, path).delete(id, options);
  if (!isListed || !isDeleted) throw conflict(op, path, itemGone);
}

/** @throws ChangeRefusedError after the other items were retried, if an item's key is taken */
export async function retryAll(
  context: QueueContext,
  path: string,
  selection: Selection,
  options: CallOptions,
): Promise<void> {
  const op = "retry-failed-items";
  const failed = deadLettersOf(context.client, path);
  const items = await select(op, context, path, selection, options);
  return applyToEach({ op, path, verb: "retried" }, items, (id) => failed.retry(id, options).then(() => true));
}

export async function discardAll(
  context: QueueContext,
  path: string,
  selection: Selection,
  options: CallOptions,
): Promise<void> {
  const op = "discard-failed-items";
  const failed = deadLettersOf(context.client, path);
  const items = await select(op, context, path, selection, options);
  return applyToEach({ op, path, verb: "discarded" }, items, (id) => failed.delete(id, options));
}

/** The ids of the selected dead letters that still exist, oldest first. */
async function select(
  op: string,
  { client, tree }: QueueContext,
  path: string,
  { upTo, count }: Selection,
  options: CallOptions,
): Promise<readonly string[]> {
  const names = await namesIn(client, path, options);
  const all = deadLettersIn(path, tree).filter(({ name }) => names.has(name.name));
  // Without read permission, the time of an item's creation is unknown.
  if (all.some(({ znode }) => znode.unreadable === true)) {
    throw new ChangeRefusedError(`${path} has failed items that the inspector has no permission to read`, { op, path });
  }
  const items = all.flatMap(({ id, znode }) => (upTo === undefined || znode.stat.czxid <= upTo ? id : [])).toReversed();
  if (upTo === undefined) {
    const cached = new Set(all.map(({ name }) => name.name));
    for (const name of names) if (!cached.has(name) && parseItemName(name) !== undefined) items.push(name);
  }
  if (count === undefined || items.length === count) return items;
  const reason = items.length < count ? "; the others were already retried or discarded" : "";
  throw conflict(op, path, `the queue has ${items.length} of the ${count} failed items that were shown${reason}`);
}

/** Asks the servers, because the cache may lag. */
async function namesIn(client: Client, queue: string, options: CallOptions): Promise<ReadonlySet<string>> {
  const path = joinPath(queue, "failed");
  return new Set(await quorumRead(client, path, options, () => ignoreNoNode(client.children(path, options))));
}

/**
 * @param apply resolves with false, or rejects with NoNodeError, if the item is gone
 * @throws ChangeRefusedError with the numbers of items, if `apply` succeeded for only some of them
 */
async function applyToEach(
  { op, path, verb }: { readonly op: string; readonly path: string; readonly verb: string },
  items: readonly string[],
  apply: (id: string) => Promise<boolean>,
): Promise<void> {
  let [done, taken, gone] = [0, 0, 0];
  const errors: Error[] = [];
  const count = (error: Error): void => {
    if (error instanceof NodeExistsError) taken++;
    else if (error instanceof NoNodeError) gone++;
    else errors.push(error);
  };
  for (let start = 0; start < items.length && errors.length === 0; start += concurrentItems) {
    const batch = items.slice(start, start + concurrentItems);
    await Promise.all(batch.map((item) => apply(item).then((isApplied) => (isApplied ? done++ : gone++), count)));
  }
  if (done === items.length) return;
  const unknown = errors.filter(hasUnknownOutcome);
  const [cause] = [...unknown, ...errors];
  if (cause !== undefined && done === 0) throw cause;
  const parts = [
    `${done} ${verb}`,
    taken > 0 && `${taken} skipped: the queue has another item with the same key`,
    gone > 0 && `${gone} already gone`,
    unknown.length > 0 && `${unknown.length} with an unknown outcome`,
    cause !== undefined && `stopped by an error: ${messageOf(cause)}`,
  ];
  throw new (done > 0 ? PartialChangeError : ChangeRefusedError)(parts.filter(Boolean).join(", "), {
    op,
    path,
    ...(cause !== undefined && { cause }),
  });
}
