import type { Stat } from "@quorate/protocol";
import { bytesOf, type Data } from "../../arguments/arguments.ts";
import { isTransientError } from "../../errors/classify.ts";
import { catchNoAuth, ignoreNoNode, NodeExistsError, ServerError } from "../../errors/server-errors.ts";
import { statAt } from "../../operations/transaction.ts";
import type { Session } from "../../session/session.ts";
import { joinPath } from "../../znode/path.ts";
import { unlessAborted } from "../cleanup.ts";
import { isStoredIn } from "../compare-and-set/compare-and-set.ts";
import { retryInSession } from "../retry.ts";
import { type Creation, isSessionBound } from "./options.ts";

/** The owner of the znode at a keeper's path. `other` means a newer process, or a znode of another kind. */
type Owner = "self" | "predecessor" | "other";

/**
 * The number of fingerprints that a keeper remembers. A container adds one with each write, other znodes with each
 * creation or takeover.
 */
const maxFingerprints = 256;

/**
 * Decides which of several processes that keep the same path owns it: the one that started last.
 *
 * An ephemeral znode records its session. Other znodes record no owner, and their data belongs to the application. A
 * process that takes one over therefore creates and deletes a child along with its first write. That advances `pzxid`,
 * which distinguishes a takeover from an operator's edit.
 */
export class Ownership {
  readonly #creation: Creation;
  /** Sessions of this keeper, whose znodes may still exist. */
  readonly #sessions = new Set<bigint>();
  /** Whether any znode at the path is older than this keeper. */
  #isStarting = true;
  #predecessor: Stat | undefined;
  /** The znode after this keeper's last write, or after the last edit that it has read. */
  #written: Stat | undefined;
  /** The data of a write whose response was lost. */
  #unconfirmed: { readonly data: Data } | undefined;
  #hasYielded = false;
  /** Whether only equal data suggests that the znode is this keeper's. */
  #isAssumed = false;
  /**
   * The znodes that this keeper wrote or took over, oldest first. Zxids repeat after a restore, so their order cannot
   * identify these.
   */
  readonly #fingerprints = new Set<string>();
  readonly #onEdit: ((stored: Uint8Array | null) => void) | undefined;
  #reading: Promise<void> | undefined;
  /** The last edit that `readEdit()` was asked for, so that it reads an unreadable one only once in a session. */
  #lastEdit: { readonly session: Session; readonly mzxid: bigint } | undefined;

  constructor(creation: Creation, onEdit?: (stored: Uint8Array | null) => void) {
    this.#creation = creation;
    this.#onEdit = onEdit;
  }

  get isEphemeral(): boolean {
    return isSessionBound(this.#creation);
  }

  /** Whether no other process can create a znode at the same path. */
  get hasUniqueName(): boolean {
    return this.#creation.mode === "ephemeral-sequential";
  }

  get isStarting(): boolean {
    return this.#isStarting;
  }

  /** Whether a create or a write may have been applied although its response was lost. */
  get isUnconfirmed(): boolean {
    return this.#unconfirmed !== undefined;
  }

  /** Whether a newer process has ever owned the path. */
  get hasYielded(): boolean {
    return this.#hasYielded;
  }

  addSession(session: Session): void {
    this.#sessions.add(session.id);
  }

  isOfOwnSession({ ephemeralOwner }: Stat): boolean {
    return this.#sessions.has(ephemeralOwner);
  }

  /**
   * Records the znode at the path, if any, as an older process's. From now on, an unknown znode belongs to a newer
   * process.
   */
  setPredecessor(predecessor: Stat | undefined): void {
    this.#isStarting = false;
    this.#predecessor = predecessor;
  }

  /**
   * Records the ephemeral znode that this keeper replaces. Its session may create another while this keeper is
   * unhealthy or has no session.
   */
  replaced(stat: Stat): void {
    if (!this.isOfOwnSession(stat)) this.#predecessor = stat;
  }

  /** Records a write whose response was lost. */
  unconfirmed(data: Data): void {
    this.#unconfirmed = { data };
  }

  /** Records a create or a takeover that the server has confirmed. */
  claimed(): void {
    this.#isAssumed = false;
  }

  wrote(stat: Stat): void {
    this.#isStarting = false;
    this.#unconfirmed = undefined;
    this.#written = stat;
    this.#remember(stat);
  }

  removed(): void {
    this.#unconfirmed = undefined;
  }

  yield(): void {
    this.#hasYielded = true;
    this.#unconfirmed = undefined;
  }

  /** Whether a znode that `isOwn()` accepts may be deleted. Another process can store equal data, so that is no proof. */
  get hasProof(): boolean {
    return !this.#isAssumed;
  }

  /** Whether this is the znode of the last write, and no other process has taken it over. */
  isIntact(stat: Stat): boolean {
    return this.#written !== undefined && this.#isUnchanged(this.#written, stat) && !this.#precedesClaim(stat);
  }

  /** Whether a restore from a backup has undone the last write. */
  isRolledBack({ czxid, mzxid }: Stat): boolean {
    return czxid === this.#written?.czxid && mzxid < this.#written.mzxid;
  }

  /**
   * Like `isIntact()`, but also recognizes a write whose response was lost: an ephemeral znode by its session, and any
   * other by its data, which ends `hasProof`.
   */
  async isOwn(session: Session, stat: Stat): Promise<boolean> {
    if (this.isIntact(stat)) return true;
    if (this.#unconfirmed === undefined) return false;
    if (this.isEphemeral) return stat.ephemeralOwner === session.id;
    const { path } = this.#creation;
    const data = bytesOf(this.#unconfirmed.data, { op: "keep", path }) ?? new Uint8Array();
    const node = await catchNoAuth(ignoreNoNode(retryInSession(session, () => session.get(path))));
    const isEqual = node !== "unreadable" && node?.stat.mzxid === stat.mzxid && isStoredIn(node, data);
    this.#isAssumed ||= isEqual;
    return isEqual;
  }

  /**
   * Passes the data of the keeper's znode to `onEdit` if it has changed since the last confirmed write. Never rejects.
   *
   * @param stat the stat of a znode that is known to be this keeper's. Omit it if a watch has reported a change.
   * @returns whether it has waited for a read, after which `stat` may be outdated
   */
  async readEdit(session: Session, path: string, stat?: Stat): Promise<boolean> {
    if (this.#onEdit === undefined) return false;
    if (stat !== undefined) {
      if (!this.#isEdited(stat)) return false;
      if (this.#lastEdit?.session === session && this.#lastEdit.mzxid === stat.mzxid) return false;
      this.#lastEdit = { session, mzxid: stat.mzxid };
    }
    const read = async (): Promise<void> => {
      if (stat !== undefined && !this.#isEdited(stat)) return;
      // The caller's next request also finds a missing znode or an ended session.
      const node = await retryInSession(session, () => session.get(path)).catch(() => undefined);
      if (node === undefined || !this.#isEdited(node.stat)) return;
      if (this.isIntact(node.stat)) this.#written = node.stat;
      else if (!this.isEphemeral || node.stat.czxid !== stat?.czxid) return;
      this.#onEdit?.(node.data);
    };
    this.#reading = this.#reading?.then(read) ?? read();
    await this.#reading;
    return true;
  }

  #isEdited({ czxid, mzxid }: Stat): boolean {
    return mzxid > (czxid === this.#written?.czxid ? this.#written.mzxid : czxid);
  }

  async ownerOf(session: Session, stat: Stat): Promise<Owner> {
    const owner = await this.#identify(session, stat);
    if (owner === "predecessor") this.#remember(stat);
    return owner;
  }

  async #identify(session: Session, stat: Stat): Promise<Owner> {
    const { ephemeralOwner } = stat;
    // The stat does not distinguish persistent, container and TTL znodes (org.apache.zookeeper.server.DataNode).
    if (isSessionBound(this.#creation) !== (ephemeralOwner !== 0n)) return "other";
    if (ephemeralOwner === session.id) return "self";
    if (this.#isStarting) return "predecessor";
    if (!this.#hasYielded && isProvisional(stat)) return "predecessor";
    if (ephemeralOwner !== 0n) {
      const isEarlier = this.isOfOwnSession(stat) || ephemeralOwner === this.#predecessor?.ephemeralOwner;
      return isEarlier ? "predecessor" : "other";
    }
    if (await this.isOwn(session, stat)) return "self";
    // A restore from a backup has brought the znode back. A newer process, if there is one, will take it over.
    if (!this.#hasYielded && this.#fingerprints.has(this.#fingerprintOf(stat))) return "predecessor";
    const isEarlier =
      (this.#predecessor !== undefined && this.#isUnchanged(this.#predecessor, stat)) || this.#precedesClaim(stat);
    return isEarlier ? "predecessor" : "other";
  }

  #remember(stat: Stat): void {
    if (isSessionBound(this.#creation)) return;
    const [oldest] = this.#fingerprints.add(this.#fingerprintOf(stat));
    if (this.#fingerprints.size > maxFingerprints) this.#fingerprints.delete(oldest as string);
  }

  /**
   * Identifies a znode until another process takes it over. Times are only compared for equality, so the servers'
   * clocks may be wrong.
   */
  #fingerprintOf({ czxid, ctime, pzxid, cversion, mzxid, mtime, version }: Stat): string {
    const claim = isMarkable(this.#creation) ? [pzxid, cversion] : [mzxid, mtime, version];
    return [czxid, ctime, ...claim].join();
  }

  /** Whether a restore from a backup has undone this keeper's creation or takeover of the znode. */
  #precedesClaim({ czxid, pzxid }: Stat): boolean {
    const written = this.#written;
    return written !== undefined && (czxid < written.czxid || (czxid === written.czxid && pzxid < written.pzxid));
  }

  #isUnchanged(known: Stat, stat: Stat): boolean {
    if (stat.czxid !== known.czxid) return false;
    if (isSessionBound(this.#creation) || stat.mzxid <= known.mzxid) return true;
    return isMarkable(this.#creation) && stat.pzxid <= known.pzxid;
  }
}

/**
 * A container cannot be marked, because the servers remove one that has had a child. Any write by another process
 * counts as a takeover instead.
 */
function isMarkable(creation: Creation): boolean {
  return !isSessionBound(creation) && creation.mode !== "container";
}

/**
 * Whether `createProvisional()` made the znode. A takeover removes the mark, and so does any write to an ephemeral
 * znode.
 */
function isProvisional({ ephemeralOwner, version, cversion, czxid, mzxid, pzxid }: Stat): boolean {
  return ephemeralOwner === 0n ? cversion > 0 && pzxid === czxid : version === 2 && mzxid === czxid;
}

/**
 * Creates the znode for a process that has yielded to a newer one. The znode is marked so that the newer process
 * reclaims it, because that process may only be unhealthy or disconnected.
 *
 * @returns undefined if the znode cannot be created with the mark
 * @throws NodeExistsError; a transient error; session expiry; the signal's reason
 */
export async function createProvisional(
  session: Session,
  creation: Creation,
  data: Data,
  signal: AbortSignal,
): Promise<Stat | undefined> {
  if (creation.mode === "container" || !session.capabilities.has("transactions")) return undefined;
  const { path, options } = creation;
  const mark = markOf(session, path);
  const transaction = session.transaction().create(path, data, options);
  // An ephemeral znode cannot have children.
  if (isSessionBound(creation)) transaction.set(path, data);
  else transaction.create(mark, null, { acl: options.acl }).delete(mark);
  try {
    return statAt(await transaction.set(path, data).commit(unlessAborted(signal)), -1);
  } catch (error) {
    if (error instanceof NodeExistsError || !(error instanceof ServerError) || isTransientError(error)) throw error;
    return undefined;
  }
}

/**
 * Overwrites this version of another process's persistent, container or TTL znode, in a way that the process detects.
 *
 * @throws the errors of any write; the signal's reason
 */
export async function takeOver(
  session: Session,
  creation: Creation,
  data: Data,
  { version }: Stat,
  signal: AbortSignal,
): Promise<Stat> {
  const { path } = creation;
  const mark = markOf(session, path);
  const write = (): Promise<Stat> => session.set(path, data, { version, ...unlessAborted(signal) });
  if (!isMarkable(creation)) return write();
  const { acl } = creation.options;
  if (session.capabilities.has("transactions")) {
    const transaction = session.transaction().create(mark, null, { acl }).delete(mark).set(path, data, { version });
    return statAt(await transaction.commit(unlessAborted(signal)), -1);
  }
  const createMark = () => session.create(mark, null, { mode: "ephemeral", acl, ...unlessAborted(signal) });
  await retryInSession(session, createMark, signal).catch((error: unknown) => {
    // In both cases, an earlier attempt may have created the mark.
    if (!(error instanceof NodeExistsError || signal.aborted)) throw error;
  });
  await ignoreNoNode(retryInSession(session, () => session.delete(mark)));
  return write();
}

function markOf(session: Session, path: string): string {
  return joinPath(path, `takeover-${session.id}`);
}
