import { setTimeout as sleep } from "node:timers/promises";

const initialDelayMs = 1_000;
const maxDelayMs = 60_000;

/** Calls `work` again after each failure, with a backoff, until it returns or `signal` aborts. Never rejects. */
export async function runWithRestarts(
  work: (signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
  onError: (error: unknown, delayMs: number) => void,
): Promise<void> {
  let delayMs = initialDelayMs;
  while (!signal.aborted) {
    const startedAt = performance.now();
    const attempt = new AbortController();
    try {
      return await work(AbortSignal.any([signal, attempt.signal]));
    } catch (error) {
      if (signal.aborted) return;
      if (performance.now() - startedAt > maxDelayMs) delayMs = initialDelayMs; // the work was healthy for a while
      onError(error, delayMs);
    } finally {
      attempt.abort(); // stops the requests that the call has left in flight
    }
    await sleep(delayMs, undefined, { signal }).catch(() => {}); // rejects only for the abort, which ends the loop
    delayMs = Math.min(2 * delayMs, maxDelayMs);
  }
}
