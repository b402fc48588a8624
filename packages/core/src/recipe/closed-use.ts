import type { Client } from "../client/client.ts";
import { isClosed } from "../client/provisional-state.ts";
import { drainOf } from "../shutdown/drain.ts";
import { timers } from "../time/timers.ts";

/** A start-up function and a shutdown are both assumed to take less than this. */
const graceMs = 60_000;

/**
 * Warns if a view is used after it has closed: at most once, and never after `drain()`. Create it with the view.
 * Requests in flight still use a closed view during a shutdown, so the first minute is quiet. The exception is a
 * subscription to a new view, which may be the program's only use of it.
 */
export class ClosedUseWarner {
  readonly #openedAt = timers.performance.now();
  #closed: { readonly client: Client; readonly subject: string; readonly closedAt: number } | undefined;
  #hasWarned = false;

  closed(client: Client, subject: string): void {
    this.#closed ??= { client, subject, closedAt: timers.performance.now() };
  }

  /** Whether the view closed too long ago for a use to belong to a shutdown. Never true after `drain()`. */
  get isLate(): boolean {
    if (this.#closed === undefined || drainOf(this.#closed.client).signal.aborted) return false;
    return timers.performance.now() - this.#closed.closedAt >= graceMs;
  }

  /** Does not read the clock while the view is open. */
  used(use: "read" | "subscribe"): void {
    if (this.#closed === undefined || this.#hasWarned || drainOf(this.#closed.client).signal.aborted) return;
    const { client, subject, closedAt } = this.#closed;
    const isStartUp = use === "subscribe" && closedAt - this.#openedAt < graceMs && !isClosed(client);
    if (!isStartUp && !this.isLate) return;
    this.#hasWarned = true;
    client.logger.warn(`${subject} is closed and no longer updates, but is still used; has an "await using" ended?`);
  }
}
