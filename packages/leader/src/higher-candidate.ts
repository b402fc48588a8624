import type { Session, Stat } from "@quorate/core";
import { batched, nextSequence, sessionLocal } from "@quorate/core/internal";
import { retryInSession, type WaitQueue } from "@quorate/core/recipe";
import { isOutranked } from "./participants.ts";

/** With more candidates than this, a listing for each term would cost more than a further round trip. */
const longElectionSize = 32;

/** A listing of a long election in which no candidate had a higher priority than `priority`. */
interface Checked {
  readonly directory: string;
  readonly stat: Stat;
  readonly priority: number;
}

const lastCheckOf = sessionLocal((): { checked?: Checked | undefined } => ({}));

/**
 * Whether a candidate with a higher priority waits. A session whose candidates lead in turn lists a long election again
 * only after another candidate has joined.
 *
 * @throws ServerError; the error that ended the session; the signal's reason
 */
export async function hasHigherCandidate(
  session: Session,
  queue: WaitQueue,
  priority: number,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { directory } = queue;
  const last = lastCheckOf(session);
  const { checked } = last;
  if (checked?.directory === directory && checked.priority <= priority) {
    const stat = await retryInSession(session, () => session.exists(directory), signal);
    if (stat?.czxid === checked.stat.czxid && nextSequence(stat) === nextSequence(checked.stat)) return false;
    last.checked = undefined;
  }
  const { children, stat } = await retryInSession(session, () => batched(session).childrenWithStat(directory), signal);
  if (isOutranked(priority, children, queue)) return true;
  if (children.length > longElectionSize) last.checked = { directory, stat, priority };
  return false;
}
