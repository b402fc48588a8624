import { LeaseLostError, type Session, systemRandom } from "@quorate/core";
import { pause, waitForDeletion } from "@quorate/core/internal";
import { ignoreNoNode, retryAcrossSessions, retryOnConnectionLoss } from "@quorate/core/recipe";
import type { Entered } from "./enter.ts";
import {
  attempted,
  decodeEndings,
  decodeRoster,
  encodeEndings,
  encodeRoster,
  endingOf,
  isIn,
  type Look,
  look,
  memberPath,
  type Rendezvous,
  type Roster,
  type RoundEnding,
  withLeft,
} from "./look.ts";

/** The next step of a member that leaves, given the state that it sees. */
type LeaveStep =
  | { readonly kind: "lost" }
  /** `ending`: the record of the last member to leave, if there is one. */
  | { readonly kind: "over"; readonly ending: RoundEnding | undefined }
  | { readonly kind: "wait"; readonly blocker: string }
  /** Announces that it leaves. With `stays` its znode remains, for the others to wait for. */
  | { readonly kind: "say"; readonly roster: Roster; readonly version: number; readonly stays: boolean }
  /** It has announced that already, and now others come before it. */
  | { readonly kind: "go" }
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

/** Follows Curator's order: the lowest stays and waits for the highest, the others go and wait for the lowest. The last one removes `ready`. */
function nextLeaveStep({ ready, names, data }: Look, { name, waits, isSameSession, ...leaver }: Leaver): LeaveStep {
  const roster = ready && decodeRoster(ready.data);
  const isStanding = names.includes(name);
  if (ready === undefined || roster?.round !== leaver.roster.round) {
    const ending = decodeEndings(data).find(({ round }) => round === leaver.roster.round);
    if (ending !== undefined) return Object.hasOwn(ending.lost, name) ? { kind: "lost" } : { kind: "over", ending };
    // A member of another client has removed `ready` early, or somebody removed it by hand.
    if (isStanding) return { kind: "go" };
    if (!leaver.hasBegun) return { kind: "lost" };
    const [blocker] = names.filter((member) => isIn(leaver.roster, member));
    return blocker === undefined || !waits ? { kind: "over", ending: undefined } : { kind: "wait", blocker };
  }
  const { version } = ready;
  const hasLeft = roster.left.includes(name);
  if (!hasLeft && !(isStanding && isSameSession)) return { kind: "lost" };
  const others = names.filter((member) => member !== name);
  if (others.length === 0) return { kind: "close", roster: withLeft(roster, name), version };
  const isLowest = names[0] === name;
  if (!hasLeft) return { kind: "say", roster: withLeft(roster, name), version, stays: isLowest && waits };
  if (isStanding && !(isLowest && waits)) return { kind: "go" };
  if (!waits) return { kind: "over", ending: undefined };
  return { kind: "wait", blocker: (isLowest ? others.at(-1) : others[0]) as string };
}

/**
 * Leaves, and waits until all members have left; with `waits: false` it does not wait. After it has announced that it leaves, lost sessions do
 * not matter.
 *
 * @returns the end of the round. If nobody recorded it, members with an unknown end count as unknown.
 * @throws LeaseLostError if it was no member any more; the signal's reason; the server's refusal; ClosedError
 */
export async function leave(
  barrier: Rendezvous,
  entered: Entered,
  { signal, waits }: { readonly signal: AbortSignal | undefined; readonly waits: boolean },
): Promise<RoundEnding> {
  let { roster } = entered;
  let attempts = 0;
  let hasLookedAgain = false;
  let hasBegun = false;
  return retryAcrossSessions(barrier.client, signal, async (session) => {
    for (;;) {
      signal?.throwIfAborted();
      const seen = await look(session, barrier);
      const now = seen.ready && decodeRoster(seen.ready.data);
      if (now?.round === roster.round) roster = now;
      const isSameSession = session === entered.session;
      const step = nextLeaveStep(seen, { name: entered.name, roster, waits, isSameSession, hasBegun });
      if (step.kind === "over") {
        // A look reads the recorded endings first. They may be from before the last member went, so this looks again.
        const isSure = step.ending !== undefined || hasLookedAgain || !waits;
        if (isSure) return step.ending ?? untold(withLeft(roster, entered.name));
        hasLookedAgain = true;
        continue;
      }
      if (step.kind === "lost") throw lost(barrier, entered);
      hasBegun = true;
      if (await take(barrier, session, entered, { step, seen, signal })) continue;
      // Others leave at the same moment, but only one write at a time succeeds.
      await pause(systemRandom.float() * seen.names.length * Math.min(10, 2 ** ++attempts), signal);
    }
  });
}

function untold(roster: Roster): RoundEnding {
  const ending = endingOf(roster);
  return { ...ending, lost: {}, unknown: { ...ending.lost, ...ending.unknown } };
}

interface Taken {
  readonly step: Exclude<LeaveStep, { readonly kind: "over" | "lost" }>;
  readonly seen: Look;
  readonly signal: AbortSignal | undefined;
}

/** @returns false if others were faster */
async function take(
  barrier: Rendezvous,
  session: Session,
  { path }: Entered,
  { step, seen, signal }: Taken,
): Promise<boolean> {
  switch (step.kind) {
    case "wait":
      await waitForDeletion(session, memberPath(barrier, step.blocker), signal).done;
      return true;
    case "go":
      await ignoreNoNode(retryOnConnectionLoss(() => session.delete(path)));
      return true;
    case "say": {
      const transaction = session.transaction().check(barrier.path, seen.version);
      if (step.stays) transaction.check(path);
      else transaction.delete(path);
      return attempted(transaction.set(barrier.ready, encodeRoster(step.roster), { version: step.version }));
    }
    case "close": {
      const transaction = session.transaction();
      if (seen.names.length > 0) transaction.delete(path);
      transaction.delete(barrier.ready, { version: step.version });
      const endings = encodeEndings(endingOf(step.roster), decodeEndings(seen.data));
      return attempted(transaction.set(barrier.path, endings, { version: seen.version }));
    }
  }
}

function lost({ path }: Rendezvous, entered: Entered): LeaseLostError {
  const isSessionOver = entered.session.signal.aborted;
  const why = isSessionOver ? "its session ended" : "its znode was deleted";
  return new LeaseLostError(`the member of the double barrier ${path} was no longer inside: ${why}`, {
    reason: isSessionOver ? "session-ended" : "node-deleted",
    path: entered.path,
    op: "leave",
    cause: entered.session.signal.reason,
  });
}
