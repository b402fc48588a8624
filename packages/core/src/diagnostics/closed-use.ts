import type { Client } from "../client/client.ts";
import { peekState } from "../session/peek.ts";
import { drainOf } from "../shutdown/drain.ts";
import { timers } from "../time/timers.ts";

/**
 * Call this when a view closes, and the result on each later use, so that an open view never reads the clock. It warns
 * at most once, and never after `drain()`. A subscription warns immediately while the client is open, because a program
 * subscribes only once, as it starts.
 */
export function closedUseWarner(client: Client, subject: string): (use: "read" | "subscribe") => void {
  // Requests in flight may still read a closed view during a shutdown. Undefined after the warning.
  let quietUntil: number | undefined = timers.performance.now() + 60_000;
  return (use) => {
    if (quietUntil === undefined || drainOf(client).signal.aborted) return;
    if (timers.performance.now() < quietUntil && (use === "read" || peekState(client) === "closed")) return;
    quietUntil = undefined;
    client.logger.warn(`${subject} is closed and no longer updates, but is still used; has an "await using" ended?`);
  };
}
