import type { Client } from "@quorate/core";
import { isProtectedContenderPath, parentPath, timers, warningLimiter } from "@quorate/core/internal";
import { maxLagMs } from "./staleness.ts";

/** Without `timeoutMs` or `signal`, `open()` rejects when one znode has kept changing for this long. */
const maxBusyMs = 5_000;
const warningIntervalMs = 30_000;

/** One wait for a consistent read. */
interface Wait {
  readonly since: number;
  /** The znodes that have changed in the last `maxLagMs`, ordered by `lastAt`. */
  readonly changes: Map<string, { readonly firstAt: number; readonly lastAt: number }>;
  busyPath?: string | undefined;
}

/**
 * Reports the changes that prevent a consistent read of a tree. A znode is busy if it has kept changing for `maxLagMs`
 * without a pause of that length. So a rollout that writes each znode once has no busy znode, and an outage or a freeze
 * does not count as busy time.
 */
export class BusyDetector {
  readonly #logger: Client["logger"];
  readonly #root: string;
  #wait: Wait | undefined;
  readonly #mayWarn = warningLimiter(warningIntervalMs);

  constructor(logger: Client["logger"], root: string) {
    this.#logger = logger;
    this.#root = root;
  }

  start(): void {
    this.#wait = { since: timers.performance.now(), changes: new Map() };
  }

  stop(): void {
    this.#wait = undefined;
  }

  /** Records a watch event. Returns the reason for the wait if that has lasted `maxLagMs`. */
  record(eventPath: string): { readonly reason: string; readonly isOverdue: boolean } | undefined {
    const wait = this.#wait;
    if (wait === undefined) return undefined;
    const now = timers.performance.now();
    // Each contender has a new name, so its changes count as those of the lock.
    const path = isProtectedContenderPath(eventPath) ? parentPath(eventPath) : eventPath;
    const busyMs = recordChange(wait, path, now);
    if (busyMs >= maxLagMs) wait.busyPath = path;
    const { since, busyPath } = wait;
    if (now - since < maxLagMs) return undefined;
    const example = busyPath === undefined ? "" : `, for example at ${busyPath}`;
    const reason = `the tree changes too often for a consistent read${example}`;
    // A wait logs one warning, so allow a znode the time to become busy.
    if ((busyPath !== undefined || now - since >= 2 * maxLagMs) && this.#mayWarn(since)) {
      this.#logger.warn(`config ${this.#root} is stale: ${reason}`);
    }
    return { reason, isOverdue: busyMs >= maxBusyMs };
  }
}

/** Records a change, and forgets idle znodes. Returns how long this znode has kept changing. */
function recordChange(wait: Wait, path: string, now: number): number {
  const { changes } = wait;
  for (const [oldest, { lastAt }] of changes) {
    if (now - lastAt < maxLagMs) break;
    changes.delete(oldest);
    if (oldest === wait.busyPath) wait.busyPath = undefined;
  }
  const firstAt = changes.get(path)?.firstAt ?? now;
  changes.delete(path);
  changes.set(path, { firstAt, lastAt: now });
  return now - firstAt;
}
