import type { Session, Stat } from "@quorate/core";
import { batched, nextSequence, sessionLocal } from "@quorate/core/internal";
import { retryInSession, type WaitQueue } from "@quorate/core/recipe";
import { isOutranked } from "./participants.ts";

/** With more candidates than this, a listing for each term would cost more than a further round trip. */
const longElectionSize = 32;

/** A listing of a long election in which no candidate had a higher priority than `priority`. */
interface Checked {
  readonly stat: Stat;
  readonly priority: number;
}

/** A session forgets its checks at this many elections, because it may have left them. */
const maxElections = 1_000;

/** By directory. */
const lastChecksOf = sessionLocal(() => new Map<string, Checked>());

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
  const lastChecks = lastChecksOf(session);
  const checked = lastChecks.get(directory);
  if (checked !== undefined && checked.priority <= priority) {
    const stat = await retryInSession(session, () => session.exists(directory), signal);
    if (stat?.czxid === checked.stat.czxid && nextSequence(stat) === nextSequence(checked.stat)) return false;
    lastChecks.delete(directory);
  }
  const { children, stat } = await retryInSession(session, () => batched(session).childrenWithStat(directory), signal);
  if (isOutranked(priority, children, queue)) return true;
  if (lastChecks.size >= maxElections) lastChecks.clear();
  if (children.length > longElectionSize) lastChecks.set(directory, { stat, priority });
  return false;
}
