import type { CachedNode } from "@quorate/core";
import { barrierLayout } from "./barrier.ts";
import { configLayout } from "./config.ts";
import { counterLayout } from "./counter.ts";
import { doubleBarrierLayout } from "./double-barrier.ts";
import { groupLayout } from "./group.ts";
import { latchLayout } from "./latch.ts";
import type { Layout, ZnodeTree } from "./layout.ts";
import { leaderLayout } from "./leader.ts";
import { lockLayout } from "./lock.ts";
import { queueLayout } from "./queue.ts";
import { scheduleLayout } from "./schedule.ts";
import { serviceLayout } from "./service.ts";
import { shardsLayout } from "./shards.ts";
import { workerIdsLayout } from "./worker-ids.ts";

const marked: readonly Layout[] = [
  lockLayout,
  leaderLayout,
  serviceLayout,
  queueLayout,
  scheduleLayout,
  shardsLayout,
  configLayout,
  barrierLayout,
  workerIdsLayout,
];

function isMarked(znode: CachedNode): boolean {
  return marked.some((layout) => layout.itemPathsOf(znode).length > 0);
}

/** A number may also be a queue's item or a configuration. */
function isDataOfOtherLayout(znode: CachedNode, tree: ZnodeTree): boolean {
  return isMarked(znode) || configLayout.itemAt(znode.path, tree, undefined) !== undefined;
}

/** All layouts that the inspector knows. */
export const layouts: readonly Layout[] = [
  ...marked,
  doubleBarrierLayout,
  latchLayout(isDataOfOtherLayout),
  counterLayout(isDataOfOtherLayout),
  groupLayout(isMarked),
];
