import type { CachedNode } from "@quorate/core";
import { configLayout } from "./config.ts";
import { groupLayout } from "./group.ts";
import type { Layout } from "./layout.ts";
import { leaderLayout } from "./leader.ts";
import { lockLayout } from "./lock.ts";
import { queueLayout } from "./queue.ts";
import { scheduleLayout } from "./schedule.ts";
import { serviceLayout } from "./service.ts";
import { shardsLayout } from "./shards.ts";

const marked: readonly Layout[] = [
  lockLayout,
  leaderLayout,
  serviceLayout,
  queueLayout,
  scheduleLayout,
  shardsLayout,
  configLayout,
];

/** All layouts that the inspector knows. */
export const layouts: readonly Layout[] = [
  ...marked,
  groupLayout((znode: CachedNode) => marked.some((layout) => layout.itemPathsOf(znode).length > 0)),
];
