import { joinPath } from "@quorate/core/internal";
import { parseItemName } from "@quorate/sync";
import type { QueueItem } from "../../view.ts";
import { foreignQueuePathOf } from "../layouts/foreign-queue.ts";
import { type Condition, counted, type DiagnosisContext } from "./condition.ts";

export function failedItems({ failedCount }: QueueItem): Condition[] {
  if (failedCount === 0) return [];
  return [
    {
      code: "queue-failed-items",
      summary: `${failedCount} failed`,
      message: counted(failedCount, "failed item"),
      advice: "Read the reasons with 'quorate queue list', then retry or discard the items.",
    },
  ];
}

/** An idle consumer has no znode. So a queue is stalled if items are ready, none is claimed, and none has left it lately. */
export function stalledQueue({ path, claimed }: QueueItem, context: DiagnosisContext): Condition[] {
  if (claimed.length > 0) return [];
  const { tree, timeline, thresholds, nowMs, observed } = context;
  // The last two hold the items of kazoo and Curator.
  const directories = [joinPath(path, "items"), joinPath(path, "entries"), path];
  let [count, readyMs, oldest] = [0, Number.POSITIVE_INFINITY, ""];
  let progressMs = Math.max(
    observed?.lastDeletionMs(path) ?? 0,
    timeline.lastDeletionMs(joinPath(path, "claims"), tree),
  );
  for (const directory of directories) {
    let hasItems = false;
    for (const name of tree.children(directory)) {
      const znode = tree.get(joinPath(directory, name));
      const parsed = parseItemName(name);
      if (znode === undefined || znode.unreadable === true) continue;
      if (parsed === undefined && foreignQueuePathOf(znode.path) !== path) continue;
      hasItems = true;
      const atMs = Math.max(Number(znode.stat.ctime), parsed?.dueMs ?? 0);
      if ((parsed?.dueMs ?? 0) <= nowMs) count++;
      if (atMs < readyMs || (atMs === readyMs && name < oldest)) [readyMs, oldest] = [atMs, name];
    }
    if (hasItems) progressMs = Math.max(progressMs, timeline.lastDeletionMs(directory, tree));
  }
  if (oldest === "") return [];
  const sinceMs = Math.max(readyMs, progressMs);
  return [
    {
      code: "queue-stalled",
      summary: `stalled, ${count} waiting`,
      message: `stalled: ${counted(count, "item")} waiting and no consumer`,
      advice: "Start a consumer. If one is running, check its log and its permissions.",
      sinceMs,
      fromMs: sinceMs + thresholds.stalledAfterMs,
      fingerprint: `${oldest} ${tree.get(joinPath(path, "claims"))?.stat.pzxid}`,
    },
  ];
}
