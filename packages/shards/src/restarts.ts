import { AbortedError } from "@quorate/core";
import { type BackoffOptions, backoffMs, pause, timers } from "@quorate/core/internal";
import type { HeldShard, Job } from "./shard.ts";

/**
 * Calls the callback again after each failure, until it returns or the shard's signal aborts. The member holds the
 * lease throughout: another member would most likely fail in the same way.
 *
 * @throws an error that the callback threw after the shard's signal had aborted
 */
export async function runWithRestarts(
  { client, path, callback }: Pick<Job, "client" | "path" | "callback">,
  shard: HeldShard,
  backoff: BackoffOptions,
): Promise<void> {
  for (let failures = 0; !shard.signal.aborted; failures++) {
    const failed = new AbortController();
    const attempt = shard.until(failed.signal);
    const startedAt = timers.performance.now();
    try {
      await callback(attempt);
      return;
    } catch (error) {
      if (shard.signal.aborted) throw error;
      if (timers.performance.now() - startedAt >= backoff.maxMs) failures = 0;
      const delayMs = Math.round(backoffMs(failures, backoff));
      const message = `the callback of shard ${shard.id} of ${path} failed`;
      client.logger.error(`${message}; restarting it in ${delayMs} ms`, { error });
      failed.abort(new AbortedError(message, { op: "run", path, cause: error }));
      attempt.close();
      // After a pause of the process, this timer can fire before the one that reports the loss of the lease.
      do await pause(delayMs, shard.signal);
      while (!shard.signal.aborted && !shard.isHeld);
    }
  }
}
