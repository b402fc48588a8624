import { inBackground } from "../../../diagnostics/callers.ts";
import { ignoreNoNode } from "../../../errors/server-errors.ts";
import type { Session } from "../../../session/session.ts";
import { joinPath } from "../../../znode/path.ts";
import { shareListing } from "../shared-listing.ts";
import type { WaitQueue } from "../wait-queue.ts";
import { askLeader } from "./ask-leader.ts";
import { type CheckedDirectories, checkedSoFar } from "./checked-directories.ts";

/** A busy directory often changes before the leader can respond, but each question is a commit. */
const maxQuestions = 8;
/** Large questions cost the leader more, so a waiter stops after it has named this many znodes. */
const maxNamed = 256;

/**
 * Tries to prove a directory complete while a contender waits, so that the queue need not wait for `checkListing()` in
 * that contender's turn. It runs in the background, once for each connection and directory, and records only a proof.
 */
export function checkAhead(session: Session, queue: WaitQueue): void {
  const checked = checkedSoFar(session);
  if (checked === undefined || !checked.beginCheckAhead(queue.directory)) return;
  // The check in the contender's turn reports a lasting error.
  inBackground(() => prove(session, queue, checked)).catch(() => {});
}

async function prove(session: Session, queue: WaitQueue, checked: CheckedDirectories): Promise<void> {
  const { directory } = queue;
  let named = 0;
  for (let questions = 0; questions < maxQuestions && named < maxNamed; questions++) {
    // Contenders that join together are missing from each other's first listings, so this needs a new one.
    const listing = await ignoreNoNode(shareListing(session, directory));
    if (checkedSoFar(session) !== checked) return;
    // A directory that is missing now will be younger than the server's snapshot.
    if (listing === undefined) return checked.add(directory);
    if (listing.isComplete(queue)) return;

    checked.checkCount++;
    const paths = listing.names.map((name) => joinPath(directory, name));
    named += paths.length;
    const result = await askLeader(session, directory, paths);
    // The listing came from this record's connection, so the proof holds for it, wherever the response came from.
    if (result === "same") return checked.add(directory);
    if (result === "denied" || result === "unavailable") return;
  }
}
