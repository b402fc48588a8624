import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import type { Claim, QueueItem } from "../../view.ts";
import { kafkaNamesDirectory, solrWorkDirectory } from "../other-programs.ts";
import type { ZnodeTree } from "./layout.ts";
import { decodeText, listParticipants, omittedCount, participantOf } from "./participant.ts";

/** Items of kazoo's `Queue` and `LockingQueue`, of Curator's queues and of its `SimpleDistributedQueue`. */
const itemName = /^(?:entry-\d{3}-|queue-|qn-).*\d{10}$/;

/** The path of the kazoo or Curator queue that contains this item. */
export function foreignQueuePathOf(path: string): string | undefined {
  if (!itemName.test(nodeName(path))) return undefined;
  const directory = parentPath(path);
  if (solrWorkDirectory.test(directory) || kafkaNamesDirectory.test(directory)) return undefined;
  // kazoo's LockingQueue has two directories.
  return ["entries", "taken"].includes(nodeName(directory)) ? parentPath(directory) : directory;
}

/** These queues have neither delayed nor failed items. */
export function foreignQueueAt(path: string, tree: ZnodeTree): QueueItem | undefined {
  const itemsIn = (directory: string): readonly string[] =>
    tree
      .children(directory)
      .filter((name) => itemName.test(name))
      .map((name) => joinPath(directory, name));
  const taken = itemsIn(joinPath(path, "taken"));
  const count = itemsIn(path).length + itemsIn(joinPath(path, "entries")).length;
  if (count + taken.length === 0) return undefined;
  const claimed = listParticipants(taken, (at): Claim | undefined => {
    const znode = tree.get(at);
    return znode && { ...participantOf(znode, decodeText(znode.data)), item: nodeName(at) };
  });
  const ready = Math.max(0, count - taken.length);
  return { kind: "queue", path, ready, delayed: 0, claimed, ...omittedCount(taken), failed: [], failedCount: 0 };
}
