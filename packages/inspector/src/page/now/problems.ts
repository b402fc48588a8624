import { computed, type ReadonlySignal } from "@preact/signals";
import type { Item, ItemKind } from "../../view.ts";
import { counted } from "../format.ts";
import { byKind, presentOf } from "../state.ts";

/** Describes the item's problem, or returns undefined if it is healthy. */
export function problemOf(item: Item): string | undefined {
  switch (item.kind) {
    case "server":
      return item.health === "ok" ? undefined : `${item.path} ${item.health}`;
    case "leader":
      return item.leader === undefined ? "no leader" : undefined;
    case "service":
      return item.instances.some(({ enabled }) => enabled) ? undefined : "no enabled instance";
    case "queue":
      return item.failedCount > 0 ? `${item.failedCount} failed` : undefined;
    case "schedule":
      return isFailure(item.past[0]?.outcome) ? "last run failed" : undefined;
    case "shards": {
      const without = item.count - Object.keys(item.owners).length;
      return without > 0 ? counted(without, "unassigned shard") : undefined;
    }
    case "lock":
    case "group":
    case "barrier":
    case "double-barrier":
    case "latch":
    case "counter":
    case "worker-ids":
    case "config":
      return undefined;
  }
}

export function isFailure(outcome: string | undefined): boolean {
  return outcome === "failed" || outcome === "interrupted";
}

/** All current problems, by kind. */
export const problemsByKind: Readonly<Record<ItemKind, ReadonlySignal<readonly string[]>>> = byKind((kind) =>
  computed(() =>
    presentOf(kind)
      .value.map((item: Item) => problemOf(item))
      .filter((problem) => problem !== undefined),
  ),
);
