import { joinPath } from "@quorate/core/internal";
import { parseItemName } from "@quorate/sync";
import { type Advice, command } from "../../advice.ts";
import type { QueueItem } from "../../view.ts";
import { foreignQueuePathOf } from "../layouts/foreign-queue.ts";
import { type Condition, counted, type DiagnosisContext, lastDeletion } from "./condition.ts";
import { deletionsIn } from "./timeline.ts";

export function failedItems({ path, failedCount }: QueueItem): Condition[] {
  if (failedCount === 0) return [];
  return [
    {
      code: "queue-failed-items",
      count: failedCount,
      summary: `${failedCount} failed`,
      message: counted(failedCount, "failed item"),
      advice: ["Read the reasons with ", command(["queue", "list", path]), ", then retry or discard the items."],
    },
  ];
}

/** Consumers ignore a znode whose name they cannot parse, so a job in it would never run. */
export function unknownZnodes({ path }: QueueItem, { tree }: DiagnosisContext): Condition[] {
  const names = tree.children(joinPath(path, "items")).filter((name) => parseItemName(name) === undefined);
  const count = names.length;
  if (count === 0) return [];
  const message = `${counted(count, "znode")} that no consumer takes, such as items/${names[0]?.slice(0, 100)}`;
  const znode = joinPath(path, `items/${names[0]}`);
  const [put, remove] = [command(["get", znode], ["queue", "put", path]), command(["delete", znode])];
  const advice = ["Add each job again, as with ", put, ". If that succeeds, delete its znode with ", remove, "."];
  return [{ code: "queue-unknown-znodes", count, summary: `${count} undeliverable`, message, advice }];
}

/**
 * A queue is stalled if items wait and no job has ended lately, as in the alert `QuorateQueueStalled`. The first claim
 * after the last progress gets the full threshold, because its consumer may have just started.
 */
export function stalledQueue({ path, claimed, more = 0 }: QueueItem, context: DiagnosisContext): Condition[] {
  const { tree, thresholds, nowMs, observed } = context;
  const { directories, count, dueMs, isFailing, retriesMs } = backlogOf(path, context);
  if (directories.length === 0) return [];
  const progress = lastDeletion(path, directories, context);
  const recentRetriesMs = retriesMs.filter((ms) => ms >= progress.latestMs);
  const firstClaimMs = [...claimed.map((claim) => claim.sinceMs), ...recentRetriesMs].reduce(
    (earliest, ms) => Math.min(earliest, ms),
    observed?.firstAttemptMs(path) ?? Number.POSITIVE_INFINITY,
  );
  const sinceMs = Math.max(isFailing ? Math.min(dueMs, firstClaimMs) : dueMs, progress.latestMs);
  const isConsumed = claimed.length > 0;
  const znodes = directories.flatMap((directory) => tree.get(directory) ?? []);
  // An item shows only its last retry. The first one may be as old as the directory.
  const earliestMs = isFailing ? Number(znodes[0]?.stat.ctime ?? 0) : dueMs;
  const waiting = `stalled: ${counted(count, "item")} waiting`;
  // A consumer whose jobs fail quickly is often seen without a claim.
  const isRetrying = retriesMs.some((ms) => ms > nowMs - thresholds.stalledAfterMs);
  const [message, advice] =
    isFailing || isRetrying || (isConsumed && recentRetriesMs.length > 0)
      ? [`${waiting}, ${retriesMs.length} retried and none finished`, advices.failing]
      : isConsumed
        ? [`${waiting}, ${claimed.length + more} claimed and none finished`, advices.stuck(path)]
        : [`${waiting} and no consumer`, advices.noConsumer];
  return [
    {
      code: "queue-stalled",
      count,
      summary: `stalled, ${count} waiting`,
      message,
      advice,
      sinceMs,
      fromMs: Math.max(sinceMs, isConsumed ? firstClaimMs : 0) + thresholds.stalledAfterMs,
      suspectFromMs: Math.max(earliestMs, progress.earliestMs) + thresholds.stalledAfterMs,
      fingerprint: znodes.map((znode) => `${znode.stat.czxid} ${deletionsIn(znode)}`).join(),
    },
  ];
}

const advices = {
  failing: ["Check that consumers are running, and read their logs: jobs throw or time out."],
  stuck: (path: string): Advice => [
    "Check whether the consumers are stuck. ",
    command(["queue", "list", path]),
    " shows the claimed items.",
  ],
  noConsumer: ["Start a consumer. If one is running, check its log and its permissions."],
};

/** Twice the longest default backoff. An item with a longer delay was deferred on purpose. */
const maxBackoffMs = 120_000;

/** The items that wait or will wait, as in `Queue.progress()`. */
interface Backlog {
  readonly directories: readonly string[];
  /** The number of items that wait now. */
  readonly count: number;
  /** When the first item was or will be due. */
  readonly dueMs: number;
  /** Whether a job has failed twice. It then also waits during its backoff and its next attempts. */
  readonly isFailing: boolean;
  /** When each retried item was last requeued. */
  readonly retriesMs: readonly number[];
}

function backlogOf(path: string, { tree, nowMs, observed }: DiagnosisContext): Backlog {
  const taken = new Set(["claims", "taken"].flatMap((name) => tree.children(joinPath(path, name))));
  const directories = new Set<string>();
  const retriesMs: number[] = [];
  let [count, dueMs, isFailing] = [0, Number.POSITIVE_INFINITY, false];
  // The last two hold the items of kazoo and Curator.
  for (const directory of [joinPath(path, "items"), joinPath(path, "entries"), path]) {
    for (const name of tree.children(directory)) {
      const znode = tree.get(joinPath(directory, name));
      const parsed = parseItemName(name);
      if (znode === undefined || znode.unreadable === true) continue;
      if (parsed === undefined && foreignQueuePathOf(znode.path) !== path) continue;
      const [createdMs, attempts] = [Number(znode.stat.ctime), parsed?.attempts ?? 0];
      if (attempts > 0) retriesMs.push(createdMs);
      const isInRetryLoop = attempts > 1 && (parsed?.dueMs ?? 0) - createdMs <= maxBackoffMs;
      if (isInRetryLoop) isFailing = true;
      else if (taken.has(name)) continue;
      const delayEndMs = isInRetryLoop ? 0 : (parsed?.dueMs ?? 0);
      directories.add(directory);
      if (delayEndMs <= nowMs) count++;
      dueMs = Math.min(dueMs, Math.max(createdMs, delayEndMs));
    }
  }
  const items = joinPath(path, "items");
  for (const retriedMs of observed === undefined ? missedRetriesMs(tree, items) : []) {
    directories.add(items);
    retriesMs.push(retriedMs);
    count++;
    dueMs = Math.min(dueMs, retriedMs);
    isFailing = true;
  }
  return { directories: [...directories], count, dueMs, isFailing, retriesMs };
}

/**
 * A scan misses an item that is retried between its listing and its read. If the directory's last change was a retry,
 * and not its first, this returns the time of that retry for each missing item. If an item has ended instead, the next
 * poll finds another fingerprint.
 */
function missedRetriesMs(tree: DiagnosisContext["tree"], directory: string): readonly number[] {
  const stat = tree.get(directory)?.stat;
  // Unsigned, because a version becomes negative after 2^31 writes.
  if (stat === undefined || stat.version >>> 0 < 2 || stat.mzxid !== stat.pzxid) return [];
  return Array.from({ length: stat.numChildren - tree.children(directory).length }, () => Number(stat.mtime));
}
