/**
 * The `runTimeoutMs` of a lock. At the timeout the callback loses the use of its lease. The lock stays held for a grace
 * period, so that the next holder does not overlap a callback that is stopping.
 *
 * @module
 */

import type { Lease, Logger, Session } from "@quorate/core";
import {
  drainOf,
  leaseStatus,
  onceAborted,
  peekSignal,
  runCallback,
  settledSignal,
  waitForStop,
} from "@quorate/core/internal";
import { TimedLease } from "./timed-lease.ts";
import { TimedRun } from "./timed-run.ts";

interface TimedRunOptions {
  readonly runTimeoutMs: number;
  readonly path: string;
  /** Undefined for a lock without a server. */
  readonly client: (Parameters<typeof drainOf>[0] & { readonly session: Session }) | undefined;
  readonly logger: Pick<Logger, "warn">;
  /** Called at the timeout with the reason of the lease's signal: a TimeoutError, or an earlier LeaseLostError. */
  readonly onTimeout: (error: unknown) => void;
}

/** The grace period of a lock without a server, in milliseconds. Other locks use the session timeout. */
const localGraceMs = 1_000;

/**
 * Calls `callback` with a view of `lease` that ends after `runTimeoutMs`. Settles as the callback does, if it ends in
 * time. Otherwise it releases `lease` after the grace period, and rejects with the error of `onTimeout`.
 */
export async function runWithTimeout<Held extends Lease, T>(
  lease: Held,
  callback: (lease: Held) => Promise<T> | T,
  { runTimeoutMs, path, client, logger, onTimeout }: TimedRunOptions,
): Promise<T> {
  const session = client?.session;
  const run = new TimedRun(runTimeoutMs, path);
  const timed = new TimedLease(lease, run, "own");
  // A hung callback must not keep the process alive after the client has closed.
  const unsubscribe = onceAborted(session?.signal, run.timeout.unref);
  const running = (async () => callback(timed as Lease as Held))();
  const ended = settledSignal(running);
  await Promise.race([running.catch(() => {}), run.timeout.expired]);
  unsubscribe();
  if (!run.stop()) {
    // The lock would abort only its own lease, which the view no longer follows by then.
    const isDiscarded = (): boolean => peekSignal(timed).aborted || leaseStatus(timed) !== "held";
    const end = await runCallback(timed, () => running, { subject: `lock ${path}`, path, isDiscarded });
    timed.detach();
    if (end.kind === "returned") return end.result;
    throw end.error;
  }

  const error: unknown = timed.signal.reason;
  const untrack = client && drainOf(client).track(`lock ${path}`);
  onTimeout(error);
  onceAborted(ended, () => timed.detach());
  const limitMs = session?.negotiatedTimeoutMs ?? localGraceMs;
  const warning = `the callback of lock ${path} did not stop within ${limitMs} ms after runTimeoutMs; releasing the lock`;
  // A nested lease can still be in use after the callback has ended.
  const onOverdue = (): void => {
    if (!ended.aborted) logger.warn(warning);
  };
  await waitForStop({ ended: run.idle.signal, limitMs, signal: session?.signal, onOverdue });
  timed.detach();
  run.abandoned.abort(error);
  await lease[Symbol.asyncDispose]();
  untrack?.();
  throw error;
}
