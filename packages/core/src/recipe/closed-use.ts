import type { Client } from "../client/client.ts";
import { peekState } from "../session/peek.ts";
import { drainOf } from "../shutdown/drain.ts";
import { timers } from "../time/timers.ts";

/** A start-up function and a shutdown are both assumed to take less than this. */
const graceMs = 60_000;

type UseWarner = (use: "read" | "subscribe") => void;

/**
 * Call this when a view closes, and the result on each later use, so that an open view never reads the clock. It warns
 * at most once, and never after `drain()`. Requests in flight still use a closed view during a shutdown, so the first
 * minute is quiet. The exception is a subscription to a new view, which may be the program's only use of it.
 */
export function closedUseWarner(client: Client, subject: string, openedAt: number): UseWarner {
  const closedAt = timers.performance.now();
  let hasWarned = false;
  return (use) => {
    if (hasWarned || drainOf(client).signal.aborted) return;
    const isStartUp = use === "subscribe" && closedAt - openedAt < graceMs && peekState(client) !== "closed";
    if (!isStartUp && timers.performance.now() - closedAt < graceMs) return;
    hasWarned = true;
    client.logger.warn(`${subject} is closed and no longer updates, but is still used; has an "await using" ended?`);
  };
}
