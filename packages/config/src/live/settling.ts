import type { NodeCache, TreeCache } from "@quorate/core";
import { timers } from "@quorate/core/internal";
import { maxLagMs } from "./staleness.ts";

/**
 * Under steady writes, one-shot watches are always reading. The limit covers all roots, which could take turns, and
 * passes before the wait makes the value stale.
 */
const maxWatchReadsMs = maxLagMs / 2;

/**
 * Resolves when no cache has a pending read, which means that the caches are consistent with each other. Resolves with
 * false if the limit has passed before the changes of a throttled listing were read.
 *
 * @param changedAtMs returns when a cache last changed. A transaction's events precede every response that shows it, so
 *   the listing for a later event is not awaited. Default: no throttled listing is awaited.
 */
export async function allSettled(
  caches: readonly (NodeCache | TreeCache)[],
  changedAtMs: () => number = () => Number.NEGATIVE_INFINITY,
): Promise<boolean> {
  let deadline = timers.performance.now() + maxWatchReadsMs;
  let wasListingOwed = false;
  for (;;) {
    for (const cache of caches) await cache.settled();
    if (caches.some((cache) => cache.pending)) continue;
    // An outage must not use up the limit: a new session's watches have yet to read the whole tree.
    // An unreadable root can stay stale forever, so it does not extend the limit.
    if (caches.some((cache) => cache.stale && !cache.unreadable.includes(cache.path)))
      deadline = timers.performance.now() + maxWatchReadsMs;
    // One-shot watches find a transaction's znodes level by level.
    const reads = caches.flatMap((cache) => cache.nextWatchRead() ?? []);
    const listings = caches.flatMap((cache) => cache.nextThrottledListing(changedAtMs()) ?? []);
    if (reads.length === 0 && listings.length === 0) return true;
    wasListingOwed ||= listings.length > 0;
    const remainingMs = deadline - timers.performance.now();
    if (remainingMs <= 0) return !wasListingOwed;
    if (listings.length === 0) await Promise.race(reads);
    else await firstWithin([...reads, ...listings], remainingMs);
  }
}

function firstWithin(steps: readonly Promise<void>[], limitMs: number): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const limit = new Promise<void>((resolve) => {
    timer = timers.setTimeout(resolve, Math.ceil(limitMs));
  });
  return Promise.race([...steps, limit]).finally(() => timers.clearTimeout(timer));
}
