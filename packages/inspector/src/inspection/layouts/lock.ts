import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { contenderOf } from "@quorate/lock";
import type { LockItem, LockParticipant, Participant } from "../../view.ts";
import type { Layout, ZnodeTree } from "./layout.ts";
import { isContender, isReader, locksAt } from "./lock-state.ts";
import { identityOf, listParticipants, maxParticipants, omittedCount, participantOf } from "./participant.ts";
import { childrenWithPermits, semaphoreLimit } from "./semaphore-limit.ts";

/** Locks of `@quorate/lock`, Apache Curator and kazoo. */
export const lockLayout: Layout<LockItem> = {
  kind: "lock",

  itemPathsOf({ path }) {
    const directory = parentPath(path);
    // A `leases` znode shows that `locks` is a semaphore's queue, not a mutex.
    if (nodeName(path) === "leases") return [joinPath(directory, "locks")];
    if (!isContender(nodeName(path))) return [];
    const isPart = ["leases", "locks"].includes(nodeName(directory));
    return isPart ? [directory, parentPath(directory)] : [directory];
  },

  itemAt(path, tree, before) {
    const [lock] = locksAt(path, (at) => childrenWithPermits(at, tree));
    if (lock === undefined) return undefined;
    const known = new Map(
      [...(before?.holders ?? []), ...(before?.waiting ?? [])].map((participant) => [participant.path, participant]),
    );
    const { kind: type, holders, waiting } = lock;
    const read = (at: string): LockParticipant | undefined => {
      const participant = participantAt(at, tree, known.get(at));
      if (participant === undefined || type !== "read-write") return participant;
      return { ...participant, mode: isReader(nodeName(at)) ? "read" : "write" };
    };
    const { limit, untilMs } = type === "semaphore" ? semaphoreLimit(lock, tree) : {};
    return {
      item: {
        kind: "lock",
        path,
        type,
        holders: listParticipants(holders, read),
        waiting: listParticipants(waiting, read),
        ...omittedCount(holders, waiting),
        ...(holders.length > maxParticipants && { moreHolders: holders.length - maxParticipants }),
        ...(type === "semaphore" && { permits: holders.length }),
        ...(limit !== undefined && { limit }),
      },
      untilMs,
    };
  },
};

function participantAt(path: string, tree: ZnodeTree, before: Participant | undefined): Participant | undefined {
  const znode = tree.get(path);
  if (znode === undefined) return undefined;
  const lock = tree.get(parentPath(path));
  const { id, host, revoked } = contenderOf(path, znode.unreadable === true ? "unreadable" : znode, lock);
  const participant = participantOf(znode, id, host);
  if (revoked !== true) return participant;
  // Curator's revocation request overwrites the holder's id without a copy.
  const named = before !== undefined && identityOf(before) === identityOf(participant) ? before : undefined;
  return { ...participantOf(znode, id ?? named?.id, host ?? named?.host), asked: true };
}
