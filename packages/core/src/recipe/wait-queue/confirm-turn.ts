import { coreOf } from "../../session/session.ts";
import { hasFakeImmediates, nextImmediate, timers } from "../../time/timers.ts";
import { confirmSession, znodeExists } from "../session-reads.ts";
import type { QueuedNode } from "./wait-queue.ts";

/** TLS delivers the records of one read one at a time, and runs promise reactions in between. */
const immediatesForEvents = 1;
/** Node.js reads the end of a stream in the iteration after its last data, and emits "close" after that iteration's immediates. */
const immediatesForClose = 3;
/** A busy lock must not wait for further iterations of a busy event loop. A new holder may miss a deletion for this long too. */
const shortPauseMs = 100;

/**
 * A process that was paused at its turn reads old events. Before it takes the lock, this handles the rest of what its
 * socket holds: the deletion of the contender's own znode, or the end of the connection, which hides such a deletion.
 *
 * @returns false if the znode is missing after a reconnect
 * @throws the error that ended the session
 */
export async function confirmTurn({ session, path }: QueuedNode): Promise<boolean> {
  const core = coreOf(session);
  const maxPauseMs = timers.performance.now() - (core.acknowledgedAt ?? 0);
  const immediates = maxPauseMs < shortPauseMs ? immediatesForEvents : immediatesForClose;
  for (let count = 0; count < immediates && !hasFakeImmediates(); count++) await nextImmediate();
  if (!core.hasConnection && !(await znodeExists(session, path))) return false;
  await confirmSession(session);
  return true;
}
