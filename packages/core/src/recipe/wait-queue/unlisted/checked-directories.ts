/**
 * Remembers the directories that a connection's server is known to list completely.
 *
 * Since 3.8.5 and 3.9.4, a server that loads a snapshot can have children that it does not list. They are the oldest
 * children of a directory that was recreated while the snapshot was written. A server accepts connections only after it
 * has loaded its tree, so a directory that it has once listed completely stays so for the rest of the connection.
 *
 * @module
 */
import type { Connected } from "../../../driver/driver.ts";
import { coreOf, type Session } from "../../../session/session.ts";

/** A connection remembers between one and two times this many directories. A forgotten one is checked again. */
const generationSize = 10_000;

/** After this many checks, a connection probably shares new keys with other clients. */
const checksBeforeStats = 3;

export class CheckedDirectories {
  /** The checks in flight, by directory. */
  readonly checks: Map<string, Promise<void>> = new Map();
  checkCount = 0;
  /** The server had loaded its tree before this zxid. */
  readonly #loadedBy: bigint;
  #recent = new Set<string>();
  #older = new Set<string>();
  readonly #attempted = new Set<string>();

  constructor(loadedBy: bigint) {
    this.#loadedBy = loadedBy;
  }

  has(directory: string): boolean {
    if (this.#recent.has(directory)) return true;
    if (!this.#older.has(directory)) return false;
    this.add(directory);
    return true;
  }

  add(directory: string): void {
    if (this.#recent.size >= generationSize) [this.#older, this.#recent] = [this.#recent, new Set()];
    this.#recent.add(directory);
  }

  /** False if the directory is known to be complete, or if a waiter has already tried to prove that. */
  needsEarlyProof(directory: string): boolean {
    return !this.has(directory) && !this.#attempted.has(directory);
  }

  recordEarlyProofAttempt(directory: string): void {
    if (this.#attempted.size >= generationSize) this.#attempted.clear();
    this.#attempted.add(directory);
  }

  /** Whether a directory is younger than the server's snapshot. */
  isYoung(czxid: bigint | undefined): boolean {
    return czxid !== undefined && czxid > this.#loadedBy;
  }

  /** Whether a listing should include the directory's stat, which saves the check of a young one. */
  wantsStat(directory: string): boolean {
    return this.checkCount >= checksBeforeStats && !this.has(directory);
  }
}

const byConnection = new WeakMap<Connected, CheckedDirectories>();

/** The record of the session's last connection, if a listing has started one. */
export function checkedSoFar(session: Session): CheckedDirectories | undefined {
  const { info } = coreOf(session);
  return info && byConnection.get(info);
}

/**
 * The record of the connection that has just delivered a response. Undefined if its server cannot have the fault, or if
 * the driver cannot check for it.
 */
export function checkedAfterResponse(session: Session): CheckedDirectories | undefined {
  const { info, capabilities, seenZxid } = coreOf(session);
  if (info === undefined || info.keeper !== undefined) return undefined;
  if (!capabilities.has("transactions") || !capabilities.has("count-descendants")) return undefined;
  let checked = byConnection.get(info);
  if (checked === undefined) byConnection.set(info, (checked = new CheckedDirectories(seenZxid)));
  return checked;
}
