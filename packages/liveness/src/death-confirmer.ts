import type { Client } from "@quorate/core";
import { catchNoAuth, type Notifier, timers, transientRetryDelayMs } from "@quorate/core/internal";
import { isPermanentError } from "@quorate/core/recipe";
import type { LivenessTracker } from "./liveness-tracker.ts";

interface WatchContext {
  readonly client: Client;
  readonly root: string;
  readonly cache: { readonly stale: boolean };
  readonly tracker: LivenessTracker;
  /** Notified at the end of each confirmation. */
  readonly wakeup: Notifier;
  readonly signal: AbortSignal;
}

/**
 * Asks a server about each process whose grace period has ended. A timer proves nothing: the process may have returned
 * while this client was blocked, or cut off without knowing it. And the cache of a busy group is never up to date.
 *
 * One confirmation runs at a time, in the background. The watch's loop starts each one, so that no timer outlives it.
 */
export class DeathConfirmer {
  readonly #context: WatchContext;
  #isRunning = false;
  /** The earliest start of the next confirmation, by `performance.now()`. Undefined unless that is a retry. */
  #retryAt: number | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(context: WatchContext) {
    this.#context = context;
  }

  /** @returns the milliseconds until a confirmation is due, or Infinity if only a notification can make one due */
  startIfDue(now: number): number {
    const { nextDeathAt, isCertain } = this.#context.tracker;
    if (this.#isRunning || nextDeathAt === undefined) return Number.POSITIVE_INFINITY;
    const dueAt = Math.max(nextDeathAt, this.#retryAt ?? now);
    if (now < dueAt) return dueAt - now;
    if (isCertain) void this.#run(now);
    return Number.POSITIVE_INFINITY;
  }

  /** @throws the permanent error of an earlier confirmation */
  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  async #run(startedAt: number): Promise<void> {
    const { client, root, cache, tracker, wakeup, signal } = this.#context;
    this.#isRunning = true;
    await this.#confirmOverdue().catch((error: unknown) => {
      if (isPermanentError(error) && !cache.stale) this.#failure = { error };
      else if (!signal.aborted) client.logger.debug(`failed to confirm a death at ${root}; retrying`, { error });
    });
    this.#isRunning = false;
    // Either a request has failed, or a process has returned and the cache has not noticed that yet.
    const isStillOverdue = tracker.nextDeathAt !== undefined && tracker.nextDeathAt <= startedAt;
    this.#retryAt = isStillOverdue ? timers.performance.now() + transientRetryDelayMs : undefined;
    wakeup.notify();
  }

  async #confirmOverdue(): Promise<void> {
    const { client, root, tracker, signal } = this.#context;
    const now = timers.performance.now();
    // A sync covers only the reads of its own session, and a deposed leader still responds to a plain one.
    const { session } = client;
    await session.sync(root, { quorum: true, signal });
    const checks = Array.from(tracker.overdue(now), async (path) => {
      const stat = await catchNoAuth(session.exists(path, { signal }));
      if (stat === undefined && !client.readOnly) tracker.confirmDeath(path, now);
    });
    await Promise.all(checks);
  }
}
