/**
 * Curator's double barrier does not report which members crashed after entering. A crashed round leaves its `ready`,
 * which lets the next member pass alone, and slow members mistake the next round's members for their own. So this
 * barrier also stores its round, in data that Curator and kazoo ignore:
 *
 * - The last member to arrive creates `ready` with the roster, in a transaction that checks every member's znode.
 * - A member that arrives late or leaves updates `ready` with a version check, in the same transaction as its own
 *   znode. Members that leave concurrently all write that znode, so some of them have to retry.
 * - The last member to leave deletes `ready`, and atomically records the end of the round in the barrier's znode. The
 *   other members read it there, so they never mistake the next round for their own.
 *
 * Children of `ready` would prevent Curator from deleting it. Siblings of the barrier would need permissions on its
 * parent. If every member watched all others, n members would need n² watches, and would still miss events during a
 * disconnect.
 *
 * @module
 */

import { type Client, ConnectionLossError, type Session, type Transaction } from "@quorate/core";
import { fieldsOf, joinPath, readInOrder, tryParseJson, unlessAborted } from "@quorate/core/internal";
import { ignoreNoNode, isConflict, retryInSession } from "@quorate/core/recipe";

/** Curator's name for the znode that marks the beginning of a round. */
export const readyName = "ready";

/** The settings that entering and leaving share. */
export interface BarrierContext {
  readonly client: Client;
  readonly path: string;
  /** The path of its `ready`. */
  readonly ready: string;
  readonly size: number;
  readonly id: string;
}

/**
 * The barrier's state in ZooKeeper. It is read in the order `version`, `ready`, `names`, so each is at least as recent
 * as the previous one.
 */
export interface BarrierState {
  /** The version of the barrier's own znode, which changes when a round begins or ends. */
  readonly version: number;
  readonly data: Uint8Array | null;
  /** The zxid of the last creation or deletion of a member or of `ready`. It is read together with `version`. */
  readonly membersChangedBy: bigint | undefined;
  readonly ready: { readonly data: Uint8Array | null; readonly version: number; readonly czxid: bigint } | undefined;
  /** The names of the members' znodes, in the order in which Curator's members leave. */
  readonly names: readonly string[];
}

/** Takes one round trip. Retries transient errors until `signal` aborts. */
export function readState(
  session: Session,
  { path, ready: readyPath }: BarrierContext,
  signal: AbortSignal | undefined,
): Promise<BarrierState> {
  return retryInSession(session, async () => {
    signal?.throwIfAborted();
    const [own, ready, names] = await readInOrder(session, [
      () => ignoreNoNode(session.get(path)),
      () => ignoreNoNode(session.get(readyPath)),
      () => ignoreNoNode(session.children(path)),
    ]);
    return {
      version: own?.stat.version ?? 0,
      data: own?.data ?? null,
      membersChangedBy: own?.stat.pzxid,
      ready: ready && { data: ready.data, version: ready.stat.version, czxid: ready.stat.czxid },
      names: (names ?? []).filter((name) => name !== readyName).sort(),
    };
  });
}

export function memberPath({ path }: BarrierContext, name: string): string {
  return joinPath(path, name);
}

/** The members of one round of a double barrier: the data of its `ready`. Curator and kazoo ignore that data. */
export interface Roster {
  readonly round: string;
  /** The option `members` of the writer. */
  readonly size: number;
  /** The members' ids by the names of their znodes. */
  readonly members: Readonly<Record<string, string>>;
  /** Curator and kazoo members, which do not record that they leave. */
  readonly guests: Readonly<Record<string, string>>;
  /** The names of the members that have left, or have begun to. */
  readonly left: readonly string[];
}

/** The result of a round, by the znodes' names. */
export interface RoundEnding {
  readonly round: string;
  readonly size: number;
  readonly lost: Readonly<Record<string, string>>;
  readonly unknown: Readonly<Record<string, string>>;
}

/** How many finished rounds the barrier's znode records, for members that read their result late. */
const keptEndings = 4;

export function encodeRoster(roster: Roster): string {
  return JSON.stringify(roster);
}

/** @returns undefined for a `ready` that Curator or kazoo created */
export function decodeRoster(data: Uint8Array | null): Roster | undefined {
  const { round, size, members, guests, left } = objectIn(data) as Partial<Roster>;
  if (typeof round !== "string" || typeof size !== "number" || !isStringArray(left)) return undefined;
  if (!isNames(members) || !isNames(guests)) return undefined;
  return { round, size, members, guests, left };
}

export function hasParticipant(roster: Roster, name: string): boolean {
  return Object.hasOwn(roster.members, name) || Object.hasOwn(roster.guests, name);
}

export function withMember(roster: Roster, name: string, id: string): Roster {
  return { ...roster, members: { ...roster.members, [name]: id } };
}

export function withLeft(roster: Roster, name: string): Roster {
  return roster.left.includes(name) ? roster : { ...roster, left: [...roster.left, name] };
}

/** The result of the round, assuming that all members are gone. */
export function endingOf({ round, members, guests, left }: Roster): RoundEnding {
  const gone = new Set(left);
  const lost = Object.fromEntries(Object.entries(members).filter(([name]) => !gone.has(name)));
  return { round, size: Object.keys(members).length + Object.keys(guests).length, lost, unknown: guests };
}

/** The endings in the data of the barrier's own znode, newest first. Leaves out invalid ones. */
export function decodeEndings(data: Uint8Array | null): readonly RoundEnding[] {
  const { endings } = objectIn(data) as { readonly endings?: unknown };
  return Array.isArray(endings) ? endings.filter(isEnding) : [];
}

export function encodeEndings(newest: RoundEnding, older: readonly RoundEnding[]): string {
  return JSON.stringify({ endings: [newest, ...older].slice(0, keptEndings) });
}

/** The data of a member's znode. */
export interface MemberData {
  readonly id: string;
  readonly host: string;
  /** For the inspector, which could not otherwise tell waiting members from a group. Members ignore it. */
  readonly barrierSize: number;
}

/** @returns the member's id; undefined for a Curator or kazoo member */
export function decodeMember(data: Uint8Array | null): string | undefined {
  const { id, host } = objectIn(data) as Partial<MemberData>;
  return typeof id === "string" && typeof host === "string" ? id : undefined;
}

function isEnding(value: unknown): value is RoundEnding {
  const { round, size, lost, unknown } = (value ?? {}) as Partial<RoundEnding>;
  return typeof round === "string" && typeof size === "number" && isNames(lost) && isNames(unknown);
}

function isNames(value: unknown): value is Readonly<Record<string, string>> {
  return typeof value === "object" && value !== null && isStringArray(Object.values(value));
}

function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === "string");
}

function objectIn(data: Uint8Array | null): object {
  return fieldsOf(tryParseJson(data));
}

/**
 * Commits a transaction that is based on a previously read state.
 *
 * @returns false if the state has changed or the outcome is unknown, in which case the caller must read the state again
 * @throws ServerError. After a transient one, the caller must back off and read the state again
 */
export async function tryCommit(transaction: Transaction, signal: AbortSignal | undefined): Promise<boolean> {
  try {
    await transaction.commit(unlessAborted(signal));
    return true;
  } catch (error) {
    if (!isConflict(error) && !(error instanceof ConnectionLossError)) throw error;
    return false;
  }
}
