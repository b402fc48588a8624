import { type Client, ClosedError, type Session, SessionExpiredError } from "@quorate/core";
import { pause } from "@quorate/core/internal";

/**
 * Waits until no request of a lost session can be applied any more. Call it before you repeat a write that no version guards: the client gives a
 * session up before the servers do, and a request that hangs on its way could undo later writes.
 *
 * The servers take the session's timeout and up to one and a half ticks, and a tick is at most half of the timeout. A new leader starts the time
 * anew, but its election ends all connections. There is no wait while the session lives, or if the servers have ended it.
 *
 * @throws the signal's reason; ClosedError
 */
export async function outlast(client: Client, session: Session, signal: AbortSignal | undefined): Promise<void> {
  const { reason } = session.signal;
  if (!(reason instanceof SessionExpiredError && reason.endedBy === "deadline")) return;
  const waiting = new AbortController();
  await Promise.race([pause(2 * session.negotiatedTimeoutMs, signal, waiting.signal), client.closed]);
  waiting.abort();
  signal?.throwIfAborted();
  if (client.state === "closed") throw new ClosedError("the client was closed", { cause: reason, outcome: "unknown" });
}
