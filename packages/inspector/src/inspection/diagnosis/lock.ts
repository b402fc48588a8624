import { nodeName, parentPath } from "@quorate/core/internal";
import type { LockItem, Participant } from "../../view.ts";
import { identityOf } from "../layouts/participant.ts";
import { type Condition, counted, type DiagnosisContext } from "./condition.ts";

export function lockConditions({ type, holders, waiting, more = 0 }: LockItem, context: DiagnosisContext): Condition[] {
  const holder = holders.find(({ unreadable }) => unreadable !== true);
  if (holder === undefined || waiting.length === 0) return [];
  const sinceMs = Math.max(
    holder.sinceMs,
    context.observed?.heldSinceMs(holder) ?? 0,
    // A permit's znode is created when it is the contender's turn.
    type === "semaphore" || holders.length > 1 ? 0 : handoverMs(holder, context),
  );
  const waiters = counted(waiting.length + more, "waiter");
  return [
    {
      code: "lock-blocked",
      summary: `held too long, ${waiters}`,
      message: `held too long by ${holder.id}, with ${waiters}`,
      advice: "Check whether the holder is stuck. 'quorate unlock' asks it to release the lock.",
      sinceMs,
      fromMs: sinceMs + context.thresholds.blockedAfterMs,
      fingerprint: identityOf(holder),
    },
  ];
}

/**
 * A holder's znode shows only when it joined the wait queue. But if every later contender is still waiting, a deletion
 * in the directory was that of a predecessor. Returns 0 if the time of the handover is unknown.
 */
function handoverMs({ path }: Participant, { tree, timeline }: DiagnosisContext): number {
  const directory = parentPath(path);
  const { cversion = 0, numChildren = 0 } = tree.get(directory)?.stat ?? {};
  // The cversion counts creations and deletions, and the sequence number only creations.
  const createdSince = (cversion + numChildren) / 2 - Number(nodeName(path).slice(-10));
  return createdSince === tree.children(directory).length ? timeline.lastDeletionMs(directory, tree) : 0;
}
