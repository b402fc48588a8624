import type { Stat } from "@quorate/protocol";
import type { Data } from "../../arguments/arguments.ts";
import { ConnectionLossError } from "../../errors/client-errors.ts";
import { BadVersionError, NoNodeError, NotEmptyError } from "../../errors/server-errors.ts";
import type { Transaction } from "../../operations/transaction.ts";
import type { Session } from "../../session/session.ts";
import { retryInSession } from "../retry.ts";
import type { Creation } from "./options.ts";

/** The owner of the znode at a keeper's path. `other` means a newer process, or a znode of another kind. */
export type Owner = "self" | "predecessor" | "other";

/**
 * - `replaced`: a new znode was created, which only the next read can identify.
 * - `retry`: the caller has to check the path again.
 * - An object: the znode is now this keeper's. `unmarked` is the server's error if it has rejected the mark and the data.
 */
export type Takeover = "replaced" | "retry" | { readonly stat: Stat; readonly unmarked?: Error };

/**
 * Decides which of several processes that keep the same path owns it: the one that started last. This class records
 * the keeper's history. `EphemeralOwnership` and `DurableOwnership` each add one protocol; README.md compares them.
 */
export abstract class Ownership {
  abstract readonly isEphemeral: boolean;
  /** Whether no other process can create a znode at the same path. */
  readonly hasUniqueName: boolean;
  /**
   * Whether a znode that `isOwn()` accepts may be deleted. Another process can store equal data, so that is not a proof.
   * The flag describes no particular znode: it stays false until the next confirmed create or takeover.
   */
  hasProof = true;
  /** Set when the keeper has left its znode. It reads no edits after that, so any write may be a newer process's. */
  hasLeft = false;
  protected readonly creation: Creation;
  protected predecessor: Stat | undefined;
  /** The znode after this keeper's last write, or after the last edit that it has read. */
  protected written: Stat | undefined;
  /**
   * The data of a write whose response was lost, or of an ephemeral takeover, whose response does not identify the
   * znode. It is both the evidence that a znode is this keeper's (`isOwn()`), and the reason why a cleanup is due
   * (`isUnconfirmed`).
   */
  protected lostWrite: { readonly data: Data } | undefined;
  /** Sessions of this keeper, whose znodes may still exist. */
  readonly #sessions = new Set<bigint>();
  /** Whether any znode at the path is older than this keeper. */
  #isStarting = true;
  #hasYielded = false;
  readonly #onEdit: ((stored: Uint8Array | null) => void) | undefined;
  #reading: Promise<void> | undefined;
  /** The last edit that `readEdit()` was asked for, so that it reads an unreadable one only once in a session. */
  #lastEdit: { readonly session: Session; readonly mzxid: bigint } | undefined;

  constructor(creation: Creation, onEdit?: (stored: Uint8Array | null) => void) {
    this.creation = creation;
    this.hasUniqueName = creation.mode === "ephemeral-sequential";
    this.#onEdit = onEdit;
  }

  /** Whether this is the znode of the last write, and no other process has taken it over. */
  abstract isIntact(stat: Stat): boolean;

  /** Like `isIntact()`, but also recognizes a write whose response was lost. */
  abstract isOwn(session: Session, stat: Stat): Promise<boolean>;

  /** Identifies the znode that a create has found at the path. */
  abstract ownerOf(session: Session, stat: Stat): Promise<Owner>;

  /**
   * Takes the path from the predecessor whose znode has this stat, in a way that the predecessor detects.
   *
   * @throws the errors of any write; the signal's reason
   */
  abstract takeOver(session: Session, stat: Stat, data: Data, signal: AbortSignal): Promise<Takeover>;

  /** Builds a create with the provisional mark, if the mode has one. Its last operation returns the znode's stat. */
  abstract buildProvisional(session: Session, data: Data): Transaction | undefined;

  get isStarting(): boolean {
    return this.#isStarting;
  }

  /** Whether a create or a write may have been applied although its response was lost. */
  get isUnconfirmed(): boolean {
    return this.lostWrite !== undefined;
  }

  /** The `mzxid` of the last confirmed write, or of the last edit that was read. 0 if there was none. */
  get knownZxid(): bigint {
    return this.written?.mzxid ?? 0n;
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
    this.predecessor = predecessor;
  }

  /** Records a write whose response was lost. */
  unconfirmed(data: Data): void {
    this.lostWrite = { data };
  }

  /** Records a create or a takeover that the server has confirmed. */
  claimed(): void {
    this.hasProof = true;
  }

  wrote(stat: Stat): void {
    this.#isStarting = false;
    this.lostWrite = undefined;
    this.written = stat;
  }

  removed(): void {
    this.lostWrite = undefined;
  }

  yield(): void {
    this.#hasYielded = true;
    this.lostWrite = undefined;
  }

  isChangedSinceLeft({ czxid, mzxid }: Stat): boolean {
    return this.hasLeft && (czxid !== this.written?.czxid || mzxid !== this.written.mzxid);
  }

  /** Whether a restore from a backup has undone the last write. */
  isRolledBack({ czxid, mzxid }: Stat): boolean {
    return czxid === this.written?.czxid && mzxid < this.written.mzxid;
  }

  /**
   * Passes the data of the keeper's znode to `onEdit` if it has changed since the last confirmed write. Never rejects.
   *
   * @param stat the stat of a znode that is known to be this keeper's
   * @returns whether it has waited for a read, after which `stat` may be outdated
   */
  async readEdit(session: Session, path: string, stat: Stat): Promise<boolean> {
    if (this.#onEdit === undefined || !this.#isEdited(stat)) return false;
    const wasRequested = this.#lastEdit?.session === session && this.#lastEdit.mzxid === stat.mzxid;
    if (wasRequested) return false;
    this.#lastEdit = { session, mzxid: stat.mzxid };
    await this.#enqueueRead(async () => {
      // An earlier read in the queue may have reported this edit.
      if (!this.#isEdited(stat)) return;
      const node = await tryGet(session, path);
      if (node === undefined || !this.#isEdited(node.stat)) return;
      const isIntact = this.isIntact(node.stat);
      const isSameEphemeral = this.isEphemeral && node.stat.czxid === stat.czxid;
      if (isIntact) this.written = node.stat;
      if (isIntact || isSameEphemeral) this.#onEdit?.(node.data);
    });
    return true;
  }

  /** Like `readEdit()`, after a watch event. An event has no stat, so only an intact znode counts as this keeper's. */
  async readEditAfterEvent(session: Session, path: string): Promise<void> {
    if (this.#onEdit === undefined) return;
    await this.#enqueueRead(async () => {
      const node = await tryGet(session, path);
      if (node === undefined || !this.#isEdited(node.stat)) return;
      if (!this.isIntact(node.stat)) return;
      this.written = node.stat;
      this.#onEdit?.(node.data);
    });
  }

  /** Runs one read at a time, so that `onEdit` receives the edits in order. */
  #enqueueRead(read: () => Promise<void>): Promise<void> {
    this.#reading = this.#reading?.then(read) ?? read();
    return this.#reading;
  }

  #isEdited({ czxid, mzxid }: Stat): boolean {
    return mzxid > (czxid === this.written?.czxid ? this.written.mzxid : czxid);
  }
}

/** Ignores errors, because the keeper's next request also finds a missing znode or an ended session. */
function tryGet(session: Session, path: string) {
  return retryInSession(session, () => session.get(path)).catch(() => undefined);
}

/** Whether a takeover that failed with this error has to check the path again. */
export function needsRetry(error: unknown): boolean {
  return [NoNodeError, BadVersionError, NotEmptyError, ConnectionLossError].some((type) => error instanceof type);
}
