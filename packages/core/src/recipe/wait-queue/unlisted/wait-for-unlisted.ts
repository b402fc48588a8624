import { pause } from "../../../async/abort.ts";
import type { TimeoutExtension } from "../../../async/timeout-extension.ts";
import { deleteOwnNode } from "../../cleanup.ts";
import { countContenders } from "../own-contenders.ts";
import type { Position, QueuedNode } from "../wait-queue.ts";

/** An unlisted znode has no known name to watch, so a contender checks again after this time. */
export const unlistedPollMs = 1_000;

/**
 * An unlisted znode may not be a contender, and may stay forever. A contender that waits for it therefore joins the queue
 * again from time to time, so that those on other servers get their turn.
 */
const pollsBeforeLeaving = 10;

/**
 * Polls while the server omits a znode that may block `node`.
 *
 * @returns any position but "unverified". It is "missing" if the contender has left the queue.
 * @throws ServerError; the error that ended the session; the signal's reason
 */
export async function waitForUnlisted(
  { session, queue, path, name }: QueuedNode,
  tracker: { locate(name: string): Promise<Position> },
  signal: AbortSignal | undefined,
  {
    extension,
    canEnqueueAgain,
  }: { readonly extension: TimeoutExtension | undefined; readonly canEnqueueAgain: boolean },
): Promise<Position> {
  // No handover is in flight, so there is nothing to extend the timeout for.
  extension?.throwIfStarted();
  if (extension !== undefined) extension.isEnabled = false;
  for (let polls = 1; ; polls++) {
    await pause(unlistedPollMs, signal, session.signal);
    signal?.throwIfAborted();
    const position = await tracker.locate(name);
    if (position.kind !== "unverified") return position;
    // The session's later calls would overtake a contender that leaves.
    if (canEnqueueAgain && polls >= pollsBeforeLeaving && countContenders(session, queue) <= 1) {
      await deleteOwnNode(session, path);
      return { kind: "missing" };
    }
  }
}
