import { LeaseLostError, ServerError, type Session } from "@quorate/core";
import { backoffMs, DeletionWatch, pause, waitForDeletion } from "@quorate/core/internal";
import { deleteOwnNode, retryAcrossSessions, retryInSession } from "@quorate/core/recipe";
import type { Entered } from "./enter.ts";
import { RoundUnknownError } from "./round-unknown.ts";
import {
  type BarrierContext,
  type BarrierState,
  decodeEndings,
  decodeRoster,
  encodeEndings,
  encodeRoster,
  endingOf,
  hasParticipant,
  memberPath,
  type Roster,
  type RoundEnding,
  readState,
  tryCommit,
  withLeft,
} from "./state.ts";

/** The next step for a leaving member, given the state that it has read. */
type LeaveStep =
  | { readonly kind: "lost" }
  /** `ending` is the record written by the last member to leave, if there is one. */
  | { readonly kind: "over"; readonly ending: RoundEnding | undefined }
  | { readonly kind: "wait"; readonly blocker: string }
  /** The blocker is not on the roster, so it may belong to the next round and be waiting for this member. */
  | { readonly kind: "wait-in-round"; readonly blocker: string; readonly readyCzxid: bigint }
  /** Records that the member is leaving. With `stays`, its znode remains for the others to wait on. */
  | { readonly kind: "announce"; readonly roster: Roster; readonly version: number; readonly stays: boolean }
  /** The member has already recorded that, and no longer needs to keep its znode. */
  | { readonly kind: "delete" }
  | { readonly kind: "close"; readonly roster: Roster; readonly version: number };

interface Leaver {
  readonly name: string;
  /** The roster as last seen. */
  readonly roster: Roster;
  /** Whether it waits for the others. */
  readonly waits: boolean;
  /** Whether the member is still in the session in which it entered. */
  readonly isSameSession: boolean;
  /** Whether it has sent a write to leave. */
  readonly hasBegun: boolean;
}

/**
 * Follows Curator's protocol: the lowest member stays and waits for the highest, and the others delete their znodes and
 * wait for the lowest. The last one deletes `ready`.
 */
function nextLeaveStep(
  { ready, names, data }: BarrierState,
  { name, waits, isSameSession, ...leaver }: Leaver,
): LeaveStep {
  const roster = ready && decodeRoster(ready.data);
  const isPresent = names.includes(name);
  if (ready === undefined || roster?.round !== leaver.roster.round) {
    const ending = decodeEndings(data).find(({ round }) => round === leaver.roster.round);
    if (ending !== undefined) return Object.hasOwn(ending.lost, name) ? { kind: "lost" } : { kind: "over", ending };
    // A Curator or kazoo member deleted `ready` early, or an operator did.
    if (isPresent) return { kind: "delete" };
    if (!leaver.hasBegun) return { kind: "lost" };
    const [blocker] = names.filter((member) => hasParticipant(leaver.roster, member));
    return blocker === undefined || !waits ? { kind: "over", ending: undefined } : { kind: "wait", blocker };
  }
  const { version } = ready;
  const hasLeft = roster.left.includes(name);
  if (!hasLeft && !(isPresent && isSameSession)) return { kind: "lost" };
  const others = names.filter((member) => member !== name);
  if (others.length === 0) return { kind: "close", roster: withLeft(roster, name), version };
  const isLowest = names[0] === name;
  if (!hasLeft) return { kind: "announce", roster: withLeft(roster, name), version, stays: isLowest && waits };
  if (isPresent && !(isLowest && waits)) return { kind: "delete" };
  if (!waits) return { kind: "over", ending: undefined };
  const blocker = (isLowest ? others.at(-1) : others[0]) as string;
  return hasParticipant(roster, blocker)
    ? { kind: "wait", blocker }
    : { kind: "wait-in-round", blocker, readyCzxid: ready.czxid };
}

/**
 * Leaves, and unless `waits` is false, waits until all members have left. Once the member has recorded that it is
 * leaving, session expiry no longer matters.
 *
 * @returns the result of the round
 * @throws LeaseLostError if the member was no longer inside; RoundUnknownError, only if it waits; the signal's reason;
 *   a permanent server error; ClosedError
 */
export async function leave(
  barrier: BarrierContext,
  entered: Entered,
  { signal, waits }: { readonly signal: AbortSignal | undefined; readonly waits: boolean },
): Promise<RoundEnding> {
  let { roster } = entered;
  let attempts = 0;
  let hasReadAgain = false;
  let hasBegun = false;
  const leaveIn = async (session: Session): Promise<RoundEnding> => {
    for (;;) {
      signal?.throwIfAborted();
      const state = await readState(session, barrier, signal);
      const now = state.ready && decodeRoster(state.ready.data);
      if (now?.round === roster.round) roster = now;
      const isSameSession = session === entered.session;
      const step = nextLeaveStep(state, { name: entered.name, roster, waits, isSameSession, hasBegun });
      if (step.kind === "over") {
        // readState() reads the recorded endings first, so they may predate the last member's exit. Read once more.
        const isSure = step.ending !== undefined || hasReadAgain || !waits;
        if (isSure) return step.ending ?? unrecordedEnding(barrier, withLeft(roster, entered.name), waits);
        hasReadAgain = true;
        continue;
      }
      if (step.kind === "lost") throw lost(barrier, entered);
      hasBegun = true;
      if (await performStep(barrier, session, entered, { step, state, signal })) continue;
      // Other members are leaving concurrently, and only one write succeeds at a time.
      const { length } = state.names;
      await pause(backoffMs(attempts++, { initialMs: 2 * length, maxMs: 10 * length, jitter: 1 }), signal);
    }
  };
  try {
    return await retryAcrossSessions(barrier.client, signal, (session) =>
      retryInSession(session, () => leaveIn(session), signal),
    );
  } catch (error) {
    // The member cannot record that it has left, but its znode must not block the others.
    if (error instanceof ServerError) await deleteOwnNode(entered.session, entered.path).catch(() => {});
    throw error;
  }
}

/** @throws RoundUnknownError if the round must have had a record, and a member was not seen to leave */
function unrecordedEnding({ path }: BarrierContext, roster: Roster, waits: boolean): RoundEnding {
  const ending = endingOf(roster);
  const unseen = Object.values(ending.lost);
  // Curator and kazoo members end a healthy round without a record.
  const hasGuests = Object.keys(roster.guests).length > 0;
  if (waits && unseen.length > 0 && !hasGuests) throw new RoundUnknownError(path, unseen);
  return { ...ending, lost: {}, unknown: { ...ending.lost, ...ending.unknown } };
}

interface StepContext {
  readonly step: Exclude<LeaveStep, { readonly kind: "over" | "lost" }>;
  readonly state: BarrierState;
  readonly signal: AbortSignal | undefined;
}

/** @returns false after a version conflict */
async function performStep(
  barrier: BarrierContext,
  session: Session,
  { path }: Entered,
  { step, state, signal }: StepContext,
): Promise<boolean> {
  switch (step.kind) {
    case "wait":
      await waitForDeletion(session, memberPath(barrier, step.blocker), signal).done;
      return true;
    case "wait-in-round": {
      const deletion = waitForDeletion(session, memberPath(barrier, step.blocker), signal);
      const roundEnd = new DeletionWatch(session, { path: barrier.ready, czxid: step.readyCzxid }, deletion.cancel);
      await deletion.done.finally(() => roundEnd.stop());
      return true;
    }
    case "delete":
      await deleteOwnNode(session, path);
      return true;
    case "announce": {
      const transaction = session.transaction().check(barrier.path, state.version);
      if (step.stays) transaction.check(path);
      else transaction.delete(path);
      return tryCommit(transaction.set(barrier.ready, encodeRoster(step.roster), { version: step.version }), signal);
    }
    case "close": {
      const transaction = session.transaction();
      if (state.names.length > 0) transaction.delete(path);
      transaction.delete(barrier.ready, { version: step.version });
      const endings = encodeEndings(endingOf(step.roster), decodeEndings(state.data));
      return tryCommit(transaction.set(barrier.path, endings, { version: state.version }), signal);
    }
  }
}

function lost({ path }: BarrierContext, entered: Entered): LeaseLostError {
  const isSessionOver = entered.session.signal.aborted;
  const why = isSessionOver ? "its session ended" : "its znode was deleted";
  return new LeaseLostError(`the member of the double barrier ${path} was no longer inside: ${why}`, {
    reason: isSessionOver ? "session-ended" : "node-deleted",
    path: entered.path,
    op: "leave",
    cause: entered.session.signal.reason,
  });
}
