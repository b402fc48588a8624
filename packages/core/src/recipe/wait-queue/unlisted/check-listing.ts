import { onceAborted } from "../../../async/abort.ts";
import { warnOnce } from "../../../diagnostics/warning-limiter.ts";
import { coreOf, type Session } from "../../../session/session.ts";
import { retryInSession } from "../../retry.ts";
import { listQueue } from "../shared-listing.ts";
import type { Listing, WaitQueue } from "../wait-queue.ts";
import { type CheckedDirectories, checkedSoFar } from "./checked-directories.ts";
import { countBetweenListings, countCommon } from "./count-descendants.ts";
import { verifyListing } from "./verify-listing.ts";

/*
 * A member that is new or far behind copies the leader's tree, and then applies the writes that were made during the
 * copy. Since 3.8.5 and 3.9.4, that goes wrong if a directory is deleted, recreated and given a child during the copy:
 * the member does not list that child.
 *
 * The same can happen when a member restarts from its own snapshot. The risk is highest with many locks by key in a
 * large tree.
 *
 * That child can be the holder of a lock, a permit or a leadership. So before a contender relies on a listing, Quorate
 * asks ZooKeeper's leader whether the directory has further children. This check costs one rejected transaction for
 * each directory and connection, and nothing for a new directory.
 *
 * A new client that joins a busy lock can need a second check. Its first acquisition then takes up to about twice as
 * long as its next one.
 *
 * If the member omits a child, the contenders that are connected to that member wait until that child is deleted, and
 * the client logs a warning. To repair the member, stop it, move its `version-2` directories away, and start it.
 *
 * A directory is _busy_ if it has 256 children or more, or changes faster than a round trip. The leader's check does
 * not work for such a directory, so the oldest contender asks the member to count the directory's descendants. The
 * member searches its whole tree for that count, which delays its writes.
 */

/**
 * Checks a listing that is not known to be complete. The calls for one directory share the check. An abort
 * ends only the wait for it, so that a later call has its result.
 *
 * @returns that listing, or a new one after a reconnect. If it is still not complete, an earlier znode may be unlisted.
 * @throws ServerError; the error that ended the session; the signal's reason
 */
export async function checkListing(
  session: Session,
  queue: WaitQueue,
  first: Listing,
  signal: AbortSignal | undefined,
): Promise<Listing> {
  let listing = first;
  while (listing.checked !== undefined && !listing.isComplete(queue)) {
    const { checked, names } = listing;
    const checking = retryInSession(session, () => shareCheck(session, queue, names, checked), signal);
    await new Promise<void>((resolve, reject) => {
      const removeListener = onceAborted(signal, resolve);
      void checking.then(resolve, reject).finally(removeListener);
    });
    signal?.throwIfAborted();
    if (listing.isComplete(queue) || isCurrent(session, checked)) break;
    listing = await listQueue(session, queue.directory, signal);
  }
  return listing;
}

/**
 * The greatest number of children that the server may omit, after `checkListing()` has found that it omits some.
 *
 * @throws ServerError; the error that ended the session
 */
export async function countUnlisted(session: Session, { directory }: WaitQueue): Promise<number> {
  const { count, before, after } = await retryInSession(session, () => countBetweenListings(session, directory));
  const unlisted = count - countCommon(before, after);
  // A server that has restarted from its own snapshot no longer has the znodes that it did not list.
  return unlisted > 0 ? unlisted : Number.POSITIVE_INFINITY;
}

function isCurrent(session: Session, checked: CheckedDirectories): boolean {
  return coreOf(session).hasConnection && checkedSoFar(session) === checked;
}

async function shareCheck(
  session: Session,
  queue: WaitQueue,
  names: readonly string[],
  checked: CheckedDirectories,
): Promise<void> {
  const { directory } = queue;
  if (!isCurrent(session, checked)) return;
  const run = async (): Promise<void> => {
    checked.checkCount++;
    const state = await verifyListing(session, queue, names);
    // After a reconnect, the result may describe another server.
    if (checkedSoFar(session) !== checked) return;
    if (state === "complete" || state === "trusted") checked.add(directory);
    else if (state === "incomplete") warnOfServer(session, directory);
  };
  let check = checked.checks.get(directory);
  if (check === undefined)
    checked.checks.set(directory, (check = run().finally(() => checked.checks.delete(directory))));
  await check;
}

function warnOfServer(session: Session, directory: string): void {
  const { logger, info } = coreOf(session);
  const server = `${info?.server.host}:${info?.server.port}`;
  const fault = `the server ${server} does not list a child of ${directory}, so contenders wait until that child is deleted`;
  const remedy = "to repair the server, stop it, move its version-2 directories away, and start it";
  warnOnce(logger, `${fault}; ${remedy}`, { topic: `unlisted on ${server}` });
}
