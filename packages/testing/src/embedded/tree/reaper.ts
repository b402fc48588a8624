import { timers } from "@quorate/core/internal";
import { serverTimeMs } from "../clock.ts";
import type { VersionTraits } from "../version.ts";
import type { DataTree } from "./data-tree.ts";
import type { Znode } from "./znode.ts";

/** The default of `znode.container.maxNeverUsedIntervalMs` since ZooKeeper 3.10. */
const maxNeverUsedIntervalMs = 300_000;

/** Finds empty containers and expired TTL nodes (ZooKeeper's ContainerManager). */
export function findReapable(tree: DataTree, rules: VersionTraits): readonly string[] {
  const now = serverTimeMs();
  return [...tree.lifetimes.reapable].filter((path) => {
    const node = tree.get(path);
    return node !== undefined && node.children.size === 0 && isReapable(node, now, rules);
  });
}

function isReapable({ lifetime, creations, mtime }: Znode, now: number, rules: VersionTraits): boolean {
  const unchangedMs = now - Number(mtime);
  if (lifetime.kind !== "container") return lifetime.kind === "ttl" && unchangedMs > lifetime.ttlMs;
  // A new container is kept, because a client may be about to create its first child.
  return creations !== 0 || (rules.reapsUnusedContainers && unchangedMs > maxNeverUsedIntervalMs);
}

/** Schedules the periodic check for empty containers and expired TTL nodes. */
export class Reaper {
  readonly #intervalMs: number;
  readonly #reap: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(intervalMs: number, reap: () => void) {
    this.#intervalMs = intervalMs;
    this.#reap = reap;
  }

  /** Does nothing if a check is already scheduled. */
  start(): void {
    this.#timer ??= timers.setTimeout(() => {
      this.#timer = undefined;
      this.#reap();
    }, this.#intervalMs);
  }

  stop(): void {
    timers.clearTimeout(this.#timer);
    this.#timer = undefined;
  }
}
