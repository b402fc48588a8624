import type { Client } from "@quorate/core";
import { joinPath } from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode } from "@quorate/core/recipe";
import { type FailedItems, Queue } from "@quorate/sync";
import { deadLettersIn } from "../layouts/dead-letters.ts";
import type { ZnodeTree } from "../layouts/layout.ts";
import { ChangeRefusedError } from "./change-refused-error.ts";

const concurrentDeletes = 100;

export function deadLettersOf(client: Client, path: string): FailedItems<unknown> {
  return new Queue(client, path, { codec: "bytes" }).failed;
}

/** @throws ChangeRefusedError after the other items were retried, if an item's key is taken */
export async function retryAll(client: Client, tree: ZnodeTree, path: string, options: CallOptions): Promise<void> {
  const before = new Set(deadLettersIn(path, tree).map(({ name }) => name.name));
  const retried = await deadLettersOf(client, path).retryAll(options);
  // An item that fails again has a new name.
  const after = (await ignoreNoNode(client.children(joinPath(path, "failed"), options))) ?? [];
  const skipped = after.filter((name) => before.has(name)).length;
  if (skipped === 0) return;
  const message = `${retried} retried, ${skipped} skipped: the queue has another item with the same key`;
  throw new ChangeRefusedError(message, { op: "retry-failed-items", path });
}

/** Deletes the dead letters that were created up to a zxid. `deleteAll()` would also delete those that the user has not seen. */
export async function discardUpTo(
  client: Client,
  tree: ZnodeTree,
  path: string,
  zxid: bigint,
  options: CallOptions,
): Promise<void> {
  const failed = deadLettersOf(client, path);
  // Without read permission, the time of an item's creation is unknown.
  const all = deadLettersIn(path, tree);
  if (all.some(({ znode }) => znode.unreadable === true)) {
    const message = `${path} has failed items that the inspector has no permission to read`;
    throw new ChangeRefusedError(message, { op: "discard-failed-items", path });
  }
  const ids = all.filter(({ znode }) => znode.stat.czxid <= zxid).map(({ id }) => id);
  for (let start = 0; start < ids.length; start += concurrentDeletes) {
    await Promise.all(ids.slice(start, start + concurrentDeletes).map((id) => failed.delete(id, options)));
  }
}
