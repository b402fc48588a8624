import { nodeName, parentPath } from "@quorate/core/internal";
import { type Advice, command } from "../../advice.ts";
import type { LockItem, Participant } from "../../view.ts";
import { identityOf } from "../layouts/participant.ts";
import { type Condition, counted, type DiagnosisContext, lastDeletion } from "./condition.ts";
import type { TimeRange } from "./timeline.ts";

export function lockConditions(lock: LockItem, context: DiagnosisContext): Condition[] {
  const { holders, waiting, more = 0, moreHolders = 0 } = lock;
  const holder = holders.find(({ unreadable }) => unreadable !== true);
  if (holder === undefined || waiting.length === 0) return [];
  const knownMs = Math.max(holder.sinceMs, context.observed?.heldSinceMs(holder) ?? 0);
  const { earliestMs, latestMs } = handover(lock, holder, context);
  const sinceMs = Math.max(knownMs, latestMs);
  const count = waiting.length + more - moreHolders;
  const waiters = counted(count, "waiter");
  return [
    {
      code: "lock-blocked",
      count,
      summary: `held too long, ${waiters}`,
      message: `held too long by ${holder.id}, with ${waiters}`,
      advice: adviceFor(lock, holder),
      sinceMs,
      fromMs: sinceMs + context.thresholds.blockedAfterMs,
      suspectFromMs: Math.max(knownMs, earliestMs) + context.thresholds.blockedAfterMs,
      fingerprint: identityOf(holder),
    },
  ];
}

/** Only the holder of a mutex receives release requests. `--holder` spares a successor, and a semaphore's other holders. */
function adviceFor({ path, type, holders }: LockItem, holder: Participant): Advice {
  // A writer waits for every reader.
  const isShared = type === "read-write" && holders.some(({ session }) => session !== holder.session);
  const unlock = ["unlock", path, ...(isShared ? [] : ["--holder", holder.session])];
  const force = command([...unlock, "--force"]);
  const risk = "A holder that loses the lock may still be working when the next one starts.";
  if (isShared) {
    const check = "Check whether the holders are stuck, and stop their processes if so. ";
    return [check, `${risk} To take the lock from all of them anyway: `, force];
  }
  return [
    "Check whether the holder is stuck. ",
    ...(type === "mutex" && holder.asked !== true
      ? ["To ask it to release the lock, run ", command(unlock), " and wait. "]
      : []),
    "If it does not release the lock, stop its process. ",
    `${risk} To take the lock from it anyway: `,
    force,
  ];
}

/** A holder's znode shows only when it joined the wait queue. The hold began when its predecessor was deleted. */
function handover({ path, type, holders }: LockItem, holder: Participant, context: DiagnosisContext): TimeRange {
  const { tree } = context;
  const directory = parentPath(holder.path);
  const sequence = Number(nodeName(holder.path).slice(-10));
  if (sequence === 0) return { earliestMs: 0, latestMs: 0 };
  const { earliestMs, latestMs } = lastDeletion(path, [directory], context);
  if (type === "semaphore") {
    // Only one contender at a time waits with a permit's znode, so the next znode was created after the grant.
    const next = holders.find((other) => other !== holder && other.unreadable !== true);
    return { earliestMs: 0, latestMs: Math.min(latestMs, next?.sinceMs ?? latestMs) };
  }
  const { cversion = 0, numChildren = 0 } = tree.get(directory)?.stat ?? {};
  // The cversion counts creations and deletions, and the sequence number only creations. Unless every later contender
  // is still there, the last deletion may be that of a waiter.
  const isPredecessor = (cversion + numChildren) / 2 - sequence === tree.children(directory).length;
  return { earliestMs: isPredecessor ? earliestMs : 0, latestMs };
}
