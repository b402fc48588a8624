import { joinPath, nodeName, parentPath, wallClockMs } from "@quorate/core/internal";
import { decodeConsumerId, type ItemName, parseItemName } from "@quorate/sync";
import type { Claim, FailedItem, QueueItem } from "../../view.ts";
import { foreignQueueAt, foreignQueuePathOf } from "./foreign-queue.ts";
import type { Layout, ZnodeTree } from "./layout.ts";
import { listParticipants, omittedCount, participantOf } from "./participant.ts";

const directories: readonly string[] = ["items", "claims", "failed", "waiting"];

/** The maximum number of failed items to list, newest first. */
const maxFailed = 100;

/** Queues of `@quorate/sync`, and those of kazoo and Apache Curator. */
export const queueLayout: Layout<QueueItem> = {
  kind: "queue",

  itemPathsOf({ path }) {
    const [name, directory] = [nodeName(path), parentPath(path)];
    // The marker of a producer or a consumer.
    if (/^(put|take)-[\da-f-]{36}$/.test(name)) {
      return nodeName(directory) === "capacity" ? [directory, parentPath(directory)] : [directory];
    }
    const isPart = parseItemName(name) !== undefined || /-put-\d{10}$/.test(name);
    if (isPart && directories.includes(nodeName(directory))) return [parentPath(directory)];
    const home = foreignQueuePathOf(path);
    return home === undefined ? [] : [home];
  },

  itemAt(path, tree) {
    const names = tree.children(path);
    if (!names.includes("items") && !names.includes("failed")) {
      const item = foreignQueueAt(path, tree);
      return item && { item };
    }
    const [items = [], claims = [], failed = []] = ["items", "claims", "failed"].map((directory) =>
      itemsIn(joinPath(path, directory), tree),
    );
    const held = new Set(claims.map(({ name }) => name));
    const nowMs = wallClockMs();
    let [delayed, ready, untilMs] = [0, 0, Number.POSITIVE_INFINITY];
    for (const { name, dueMs = 0 } of items) {
      if (held.has(name)) continue;
      if (dueMs <= nowMs) ready++;
      else {
        delayed++;
        untilMs = Math.min(untilMs, dueMs);
      }
    }
    const item: QueueItem = {
      kind: "queue",
      path,
      ready,
      delayed,
      claimed: listParticipants(claims, ({ name }) => claimAt(joinPath(path, `claims/${name}`), tree)),
      ...omittedCount(claims),
      failed: newestOf(failed, joinPath(path, "failed"), tree),
      failedCount: failed.length,
    };
    return { item, untilMs };
  },
};

function itemsIn(directory: string, tree: ZnodeTree): readonly ItemName[] {
  return tree.children(directory).flatMap((name) => parseItemName(name) ?? []);
}

function claimAt(path: string, tree: ZnodeTree): Claim | undefined {
  const znode = tree.get(path);
  return znode && { ...participantOf(znode, decodeConsumerId(znode.data)), item: nodeName(path) };
}

function newestOf(failed: readonly ItemName[], directory: string, tree: ZnodeTree): readonly FailedItem[] {
  return failed
    .flatMap(({ name, attempts }) => {
      const znode = tree.get(joinPath(directory, name));
      return znode === undefined ? [] : { item: name, attempts, sinceMs: Number(znode.stat.ctime) };
    })
    .sort((a, b) => b.sinceMs - a.sinceMs)
    .slice(0, maxFailed);
}
