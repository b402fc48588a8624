import { timers } from "@quorate/core/internal";
import { serverTimeMs } from "../clock.ts";
import type { DataTree } from "./data-tree.ts";
import type { Znode } from "./znode.ts";

/** Finds containers that have lost their last child, and expired TTL nodes (ZooKeeper's ContainerManager). */
export function findReapable(tree: DataTree): readonly string[] {
  const now = serverTimeMs();
  return [...tree.lifetimes.reapable].filter((path) => {
    const node = tree.get(path);
    return node !== undefined && node.children.size === 0 && isReapable(node, now);
  });
}

function isReapable({ lifetime, creations, mtime }: Znode, now: number): boolean {
  // A container that never had a child is kept, because a client may be about to create one.
  if (lifetime.kind === "container") return creations !== 0;
  return lifetime.kind === "ttl" && now - Number(mtime) > lifetime.ttlMs;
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
