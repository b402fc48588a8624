import { hostname } from "node:os";
import { type Acl, NodeExistsError, type Session, systemRandom, type Transaction } from "@quorate/core";
import {
  catchNoAuth,
  DeletionWatch,
  deleteOwnNode,
  Notifier,
  type OneShot,
  onAbort,
  pollWhileWaiting,
  timers,
  waitForDeletion,
  watchOnce,
} from "@quorate/core/internal";
import { ignoreNoNode, retryAcrossSessions, retryOnConnectionLoss } from "@quorate/core/recipe";
import { CountMismatchError } from "../counts.ts";
import {
  attempted,
  decodeEndings,
  decodeMember,
  decodeRoster,
  encodeEndings,
  encodeRoster,
  endingOf,
  isIn,
  type Look,
  look,
  type MemberData,
  memberPath,
  type Rendezvous,
  type Roster,
  withMember,
} from "./look.ts";

/** A member that is inside. */
export interface Entered {
  readonly session: Session;
  readonly name: string;
  readonly path: string;
  readonly czxid: bigint;
  readonly roster: Roster;
  /** The watch on its znode. */
  readonly watch: DeletionWatch;
}

/** The next step of a member that wants to enter, given the state that it sees. */
type EntryStep =
  | { readonly kind: "evicted" }
  | { readonly kind: "wait" }
  | { readonly kind: "open" }
  | { readonly kind: "passed"; readonly roster: Roster }
  /** A round is under way, and nobody has left it. One more member takes part, as with Curator. */
  | { readonly kind: "join"; readonly roster: Roster; readonly version: number }
  /** A round is ending. Nobody may enter until it has ended. */
  | { readonly kind: "stand-aside"; readonly blocker: string }
  /** All members of the round are gone, and nobody has cleaned up. */
  | { readonly kind: "clear"; readonly roster: Roster; readonly version: number }
  /** A member of another client opened the round. */
  | { readonly kind: "opened-by-guest"; readonly czxid: bigint; readonly version: number };

function nextStep({ ready, names }: Look, name: string, size: number): EntryStep {
  if (!names.includes(name)) return { kind: "evicted" };
  if (ready === undefined) return { kind: names.length >= size ? "open" : "wait" };
  const { version } = ready;
  const roster = decodeRoster(ready.data);
  if (roster === undefined) return { kind: "opened-by-guest", czxid: ready.czxid, version };
  if (isIn(roster, name)) return { kind: "passed", roster };
  const [blocker] = names.filter((member) => isIn(roster, member));
  if (blocker === undefined) return { kind: "clear", roster, version };
  return roster.left.length > 0 ? { kind: "stand-aside", blocker } : { kind: "join", roster, version };
}

/**
 * Enters, in one session after the other until it is inside.
 *
 * @param former znodes from earlier sessions of this member, which may still exist and must not be counted
 */
export function enter(barrier: Rendezvous, former: Set<string>, signal: AbortSignal | undefined): Promise<Entered> {
  return retryAcrossSessions(barrier.client, signal, async (session) => {
    for (const path of former) {
      await deleteOwnNode(session, path);
      if (!session.signal.aborted) former.delete(path);
    }
    signal?.throwIfAborted();
    const name = systemRandom.uuid();
    const path = memberPath(barrier, name);
    former.add(path);
    const seat = { session, name, path, czxid: await makeSeat(barrier, session, path) };
    let arrival: Arrival | undefined;
    try {
      arrival = await arrive(barrier, seat, signal);
      if (arrival.kind === "inside") return arrival.entered;
    } finally {
      if (arrival?.kind !== "inside") await giveUp(barrier, session, path);
    }
    if (arrival.kind === "aside") await waitForDeletion(session, memberPath(barrier, arrival.blocker), signal).done;
    return undefined;
  });
}

/** The result of the wait for the others. */
type Arrival =
  | { readonly kind: "inside"; readonly entered: Entered }
  /** The member must take another seat. */
  | { readonly kind: "again" }
  /** The member must take another seat when the blocker is gone. */
  | { readonly kind: "aside"; readonly blocker: string };

type Seat = Pick<Entered, "session" | "name" | "path" | "czxid">;

async function arrive(barrier: Rendezvous, seat: Seat, signal: AbortSignal | undefined): Promise<Arrival> {
  const { session, name, path } = seat;
  const bell = new Notifier();
  const ring = (): void => bell.notify();
  // A `ready` that may not be read sends no event. Only another look finds the refusal.
  const offs = [onAbort(signal, ring), onAbort(session.signal, ring), pollWhileWaiting(session, ring)];
  const watch = new DeletionWatch(session, path, ring);
  let shot: OneShot | undefined;
  let isInside = false;
  let isOverdue = false;
  const overdue = (): void => {
    isOverdue = true;
    ring();
  };
  /** Sends the watch in one write with the look. Its event is only a reason to look again. */
  const watchReady = (): void => {
    const spent = (): void => {
      shot = undefined;
      ring();
    };
    shot ??= watchOnce(session, { kind: "exists", path: barrier.ready }, spent);
    shot.reply.catch(spent);
  };
  try {
    for (;;) {
      signal?.throwIfAborted();
      session.signal.throwIfAborted();
      if (watch.isGone) return { kind: "again" };
      watchReady();
      const seen = await look(session, barrier);
      const step = nextStep(seen, name, barrier.size);
      if (step.kind === "evicted") return { kind: "again" };
      if (step.kind === "stand-aside") return { kind: "aside", blocker: step.blocker };
      // Many members may see that all are there. The one that came last opens the round, because opening takes a look at each member. The others open
      // if it has not done so after a while.
      const isAnothers = step.kind === "open" && seen.membersChangedBy !== seat.czxid && !isOverdue;
      if (step.kind === "wait" || isAnothers) {
        const patienceMs = 200 + systemRandom.float() * 10 * seen.names.length;
        const timer = isAnothers ? timers.setTimeout(overdue, patienceMs) : undefined;
        await bell.wait();
        timers.clearTimeout(timer);
        continue;
      }
      signal?.throwIfAborted();
      const roster = await act(barrier, seat, seen, step);
      if (roster === undefined) continue;
      if (roster.size !== barrier.size) throw mismatch(barrier, roster);
      isInside = true;
      return { kind: "inside", entered: { ...seat, roster, watch } };
    }
  } finally {
    shot?.cancel();
    for (const off of offs) off();
    if (!isInside) watch.abandon();
  }
}

/** @returns the round that it is in now; undefined if it must look again */
async function act(
  barrier: Rendezvous,
  { session, name, path, czxid }: Seat,
  seen: Look,
  step: Exclude<EntryStep, { readonly kind: "evicted" | "wait" | "stand-aside" }>,
): Promise<Roster | undefined> {
  // The member's own znode has a unique name, so it proves that the directory was not recreated.
  const inSameRound = (): Transaction => session.transaction().check(path).check(barrier.path, seen.version);
  switch (step.kind) {
    case "passed":
      return step.roster;
    case "open": {
      const [found, acl] = await Promise.all([
        rosterOf(barrier, session, seen.names),
        // If the directory was deleted, the transaction fails its checks and the member enters again.
        ignoreNoNode(sharedAcl(session, barrier.path)),
      ]);
      if (found === undefined) return undefined;
      const transaction = session.transaction();
      // These checks prove that all counted members exist at this moment. Members that may not be read cannot be checked, so they may be lost from
      // the beginning.
      for (const member of found.readable) transaction.check(memberPath(barrier, member));
      // Each `ready` starts at version 0. The version of the directory tells the rounds apart, even if an operator deleted the last `ready`.
      transaction.set(barrier.path, seen.data, { version: seen.version });
      const { roster } = found;
      return (await attempted(transaction.create(barrier.ready, encodeRoster(roster), { acl }))) ? roster : undefined;
    }
    case "join": {
      if (step.roster.size !== barrier.size) throw mismatch(barrier, step.roster);
      const roster = withMember(step.roster, name, barrier.id);
      const { version } = step;
      const transaction = inSameRound().set(barrier.ready, encodeRoster(roster), { version });
      return (await attempted(transaction)) ? roster : undefined;
    }
    case "clear": {
      await attempted(
        inSameRound()
          .delete(barrier.ready, { version: step.version })
          .set(barrier.path, encodeEndings(endingOf(step.roster), decodeEndings(seen.data)), { version: seen.version }),
      );
      return undefined;
    }
    case "opened-by-guest": {
      const { version } = step;
      if (!(await isUnderWay(barrier, session, seen.names, { name, czxid, ready: step.czxid }))) {
        await attempted(
          inSameRound()
            .delete(barrier.ready, { version })
            .set(barrier.path, encodeEndings(nobody(), decodeEndings(seen.data)), { version: seen.version }),
        );
        return undefined;
      }
      const roster = (await rosterOf(barrier, session, seen.names))?.roster;
      if (roster === undefined) return undefined;
      const transaction = inSameRound().set(barrier.ready, encodeRoster(roster), { version });
      return (await attempted(transaction)) ? roster : undefined;
    }
  }
}

/** Whether a member from the time when `ready` was made is still in. If not, members that are gone left `ready` behind. */
async function isUnderWay(
  barrier: Rendezvous,
  session: Session,
  names: readonly string[],
  own: { readonly name: string; readonly czxid: bigint; readonly ready: bigint },
): Promise<boolean> {
  if (own.czxid < own.ready) return true;
  const others = names.filter((name) => name !== own.name);
  const stats = await Promise.all(
    others.map((name) => catchNoAuth(retryOnConnectionLoss(() => session.exists(memberPath(barrier, name))))),
  );
  return stats.some((stat) => stat === "unreadable" || (stat !== undefined && stat.czxid < own.ready));
}

/** @returns undefined if one of them is gone; else the round, and the names of the members whose znodes may be read */
async function rosterOf(
  barrier: Rendezvous,
  session: Session,
  names: readonly string[],
): Promise<{ readonly roster: Roster; readonly readable: readonly string[] } | undefined> {
  const readable: string[] = [];
  const members: Record<string, string> = {};
  const guests: Record<string, string> = {};
  const znodes = names.map((name) =>
    ignoreNoNode(catchNoAuth(retryOnConnectionLoss(() => session.get(memberPath(barrier, name))))),
  );
  for (const [index, znode] of (await Promise.all(znodes)).entries()) {
    if (znode === undefined) return undefined;
    const name = names[index] as string;
    if (znode !== "unreadable") readable.push(name);
    const id = znode === "unreadable" ? undefined : decodeMember(znode.data);
    if (id !== undefined) members[name] = id;
    // The data is kazoo's identifier or Curator's address. It is not copied to a place where more clients could read it.
    else guests[name] = name;
  }
  return { roster: { round: systemRandom.uuid(), size: barrier.size, members, guests, left: [] }, readable };
}

/** @returns the czxid of the seat */
async function makeSeat(barrier: Rendezvous, session: Session, path: string): Promise<bigint> {
  const data: MemberData = { id: barrier.id, host: hostname() };
  const options = { mode: "ephemeral", parents: "container" } as const;
  for (;;) {
    try {
      return (await retryOnConnectionLoss(() => session.create(path, JSON.stringify(data), options))).stat.czxid;
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error;
      // Nobody else has this name, so the answer to an earlier attempt was lost.
      const stat = await retryOnConnectionLoss(() => session.exists(path));
      if (stat !== undefined) return stat.czxid;
    }
  }
}

async function giveUp(barrier: Rendezvous, session: Session, path: string): Promise<void> {
  try {
    await deleteOwnNode(session, path);
  } catch (error) {
    barrier.client.logger.error(`could not leave the double barrier ${barrier.path}`, { error });
  }
}

function mismatch({ path, size }: Rendezvous, roster: Roster): CountMismatchError {
  const message = `the double barrier ${path} was opened for ${roster.size} members, not ${size}`;
  return new CountMismatchError(message, { op: "enter", path });
}

function nobody(): ReturnType<typeof endingOf> {
  return { round: systemRandom.uuid(), size: 0, lost: {}, unknown: {} };
}

/**
 * The ACL of the barrier's directory, for a znode that all members read and write. If a member used the client's own ACL, such as `creatorAcl`,
 * it would keep out members of other identities.
 *
 * @returns undefined, for the client's own, if the servers do not show all of it: they hide digests from clients that may not change it
 */
async function sharedAcl(session: Session, directory: string): Promise<readonly Acl[] | undefined> {
  const { acl } = await retryOnConnectionLoss(() => session.getAcl(directory));
  const isHidden = acl.some(({ id }) => id.scheme === "digest" && id.id.endsWith(":x"));
  return isHidden ? undefined : acl;
}
