import { type Client, NoNodeError, type Session, type Watch } from "@quorate/core";
import {
  type CallOptions,
  deleteOwnNode,
  type NodeLease,
  retryOnConnectionLoss,
  type WaitQueue,
} from "@quorate/core/recipe";
import { readFirstContender, revokeMessage } from "../contender.ts";
import type { Attempt, AttemptOptions } from "./layers.ts";

/** Adds the `onRevoke` option to an attempt. Calls without that option go straight through. */
export function withRevocation(attempt: Attempt, client: Client): Attempt {
  return (session, options) =>
    options.onRevoke === undefined ? attempt(session, options) : revocableAttempt(attempt, client, session, options);
}

async function revocableAttempt(
  attempt: Attempt,
  client: Client,
  session: Session,
  options: AttemptOptions,
): Promise<NodeLease | undefined> {
  const { onRevoke, release = deleteOwnNode } = options;
  let stopWatching: (() => void) | undefined;
  const lease = await attempt(session, {
    ...options,
    release: (_, path) => {
      stopWatching?.();
      return release(session, path);
    },
  });
  if (lease !== undefined) stopWatching = watchRevocation(client, session, lease, () => onRevoke?.(lease));
  return lease;
}

/**
 * Writes the revocation request to the holder's znode. If that holder has just released the lock, asks the next one.
 *
 * @returns false if the lock has no holder
 */
export async function revokeHolder(client: Client, queue: WaitQueue, options: CallOptions): Promise<boolean> {
  for (;;) {
    const holder = await readFirstContender(client, queue, options);
    if (holder === undefined) return false;
    try {
      await client.set(holder.path, revokeMessage, options);
      return true;
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
    }
  }
}

/**
 * Calls `onRevoke` once, when a revocation request is written to the holder's znode. Stops when the lease is lost.
 *
 * @returns a function that stops watching; call it on release
 */
export function watchRevocation(
  client: Client,
  session: Session,
  { path, signal }: { readonly path: string; readonly signal: AbortSignal },
  onRevoke: () => unknown,
): () => void {
  const watch = client.watch(path, { signal });
  const stop = (): void => void watch.close().catch(() => {});
  const run = async (): Promise<void> => {
    const isRequested = await waitForRevocation(watch, session, path);
    stop();
    if (isRequested) await onRevoke();
  };
  run().catch((error: unknown) => client.logger.error(`failed to handle the revocation of ${path}`, { error }));
  return stop;
}

/** @returns false if the watch ended before a request arrived */
async function waitForRevocation(watch: Watch, session: Session, path: string): Promise<boolean> {
  // The request may have arrived while the holder was still waiting. The watch was sent before this read, so no request
  // is missed in between.
  if (await isRevoked(session, path)) return true;
  for await (const event of watch) {
    if (event.type !== "deleted" && (await isRevoked(session, path))) return true;
  }
  return false;
}

async function isRevoked(session: Session, path: string): Promise<boolean> {
  try {
    const { data } = await retryOnConnectionLoss(() => session.get(path));
    return data !== null && Buffer.from(data).toString() === revokeMessage;
  } catch (error) {
    // The lease itself reports an ended session or a deleted znode.
    if (session.signal.aborted || error instanceof NoNodeError) return false;
    throw error;
  }
}
