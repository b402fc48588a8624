import { onceAborted } from "../../../async/abort.ts";
import { warnOnce } from "../../../diagnostics/warning-limiter.ts";
import { coreOf, type Session } from "../../../session/session.ts";
import { retryInSession } from "../../retry.ts";
import { listQueue } from "../shared-listing.ts";
import type { Listing, WaitQueue } from "../wait-queue.ts";
import { type CheckedDirectories, checkedSoFar } from "./checked-directories.ts";
import { countBetweenListings, countCommon } from "./count-descendants.ts";
import { verifyListing } from "./verify-listing.ts";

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
