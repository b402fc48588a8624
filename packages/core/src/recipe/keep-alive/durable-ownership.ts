import type { Stat } from "@quorate/protocol";
import { bytesOf, type Data } from "../../arguments/arguments.ts";
import { isPermanentError } from "../../errors/classify.ts";
import { hasUnknownOutcome } from "../../errors/outcome.ts";
import { catchNoAuth, ignoreNoNode, NodeExistsError } from "../../errors/server-errors.ts";
import { statAt, type Transaction } from "../../operations/transaction.ts";
import { forgetOldest } from "../../runtime/forget-oldest.ts";
import type { Session } from "../../session/session.ts";
import { joinPath } from "../../znode/path.ts";
import { unlessAborted } from "../cleanup.ts";
import { isStoredIn } from "../compare-and-set/compare-and-set.ts";
import { retryInSession } from "../retry.ts";
import { needsRetry, type Owner, Ownership, type Takeover } from "./ownership.ts";

/**
 * The number of fingerprints that a keeper remembers. A container adds one with each write, other znodes with each
 * creation or takeover.
 */
const maxFingerprints = 256;

const markOf = (session: Session, path: string): string => joinPath(path, `takeover-${session.id}`);

/**
 * Persistent, container and TTL znodes record no owner, and their data belongs to the application. A process that takes
 * one over therefore creates and deletes a child along with its first write. That mark advances `pzxid`, which
 * distinguishes a takeover from an operator's edit.
 */
export class DurableOwnership extends Ownership {
  readonly isEphemeral = false;
  /**
   * A container cannot be marked, because the servers remove one that has had a child. Any write by another process
   * counts as a takeover instead.
   */
  readonly #isMarkable = this.creation.mode !== "container";
  /**
   * The znodes that this keeper wrote or took over, oldest first. Zxids repeat after a restore, so their order cannot
   * identify these.
   */
  readonly #fingerprints = new Set<string>();

  override wrote(stat: Stat): void {
    super.wrote(stat);
    this.#remember(stat);
  }

  isIntact(stat: Stat): boolean {
    return this.#isUnchanged(this.written, stat) && !this.#precedesClaim(stat);
  }

  /** Only its data identifies a write whose response was lost, so a match ends `hasProof`. */
  async isOwn(session: Session, stat: Stat): Promise<boolean> {
    if (this.isIntact(stat)) return true;
    if (this.lostWrite === undefined) return false;
    const { path } = this.creation;
    const data = bytesOf(this.lostWrite.data, { op: "keep", path }) ?? new Uint8Array();
    const node = await catchNoAuth(ignoreNoNode(retryInSession(session, () => session.get(path))));
    const isEqual = node !== "unreadable" && node?.stat.mzxid === stat.mzxid && isStoredIn(node, data);
    if (isEqual) this.hasProof = false;
    return isEqual;
  }

  async ownerOf(session: Session, stat: Stat): Promise<Owner> {
    // The stat does not distinguish persistent, container and TTL znodes (org.apache.zookeeper.server.DataNode).
    if (stat.ephemeralOwner !== 0n) return "other";
    const isProvisional = stat.cversion > 0 && stat.pzxid === stat.czxid;
    if (this.isStarting || (isProvisional && !this.hasYielded)) return "predecessor";
    if (await this.isOwn(session, stat)) return "self";
    // A restore from a backup has brought the znode back. A newer process, if there is one, will take it over.
    if (!this.hasYielded && this.#fingerprints.has(this.#fingerprintOf(stat))) return "predecessor";
    return this.#isUnchanged(this.predecessor, stat) || this.#precedesClaim(stat) ? "predecessor" : "other";
  }

  /** The mark is a child in the transaction of the create. A takeover removes the mark. */
  buildProvisional(session: Session, data: Data): Transaction | undefined {
    if (!this.#isMarkable) return undefined;
    const { path, options } = this.creation;
    const mark = markOf(session, path);
    const transaction = session.transaction().create(path, data, options);
    return transaction.create(mark, null, { acl: options.acl }).delete(mark).set(path, data);
  }

  async takeOver(session: Session, stat: Stat, data: Data, signal: AbortSignal): Promise<Takeover> {
    this.#remember(stat);
    try {
      const written = await this.#markAndWrite(session, stat, data, signal);
      this.claimed();
      return { stat: written };
    } catch (error) {
      if (hasUnknownOutcome(error)) this.unconfirmed(data);
      signal.throwIfAborted();
      if (needsRetry(error)) return "retry";
      if (!isPermanentError(error)) throw error;
      return { stat, unmarked: error as Error };
    }
  }

  async #markAndWrite(session: Session, { version }: Stat, data: Data, signal: AbortSignal): Promise<Stat> {
    const { path } = this.creation;
    const write = (): Promise<Stat> => session.set(path, data, { version, ...unlessAborted(signal) });
    if (!this.#isMarkable) return write();
    const mark = markOf(session, path);
    const { acl } = this.creation.options;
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

  /** Whether this is the known znode, and no process has taken it over since. */
  #isUnchanged(known: Stat | undefined, { czxid, mzxid, pzxid }: Stat): boolean {
    return czxid === known?.czxid && (mzxid <= known.mzxid || (this.#isMarkable && pzxid <= known.pzxid));
  }

  /** Whether a restore from a backup has undone this keeper's creation or takeover of the znode. */
  #precedesClaim({ czxid, pzxid }: Stat): boolean {
    const { written } = this;
    return written !== undefined && (czxid < written.czxid || (czxid === written.czxid && pzxid < written.pzxid));
  }

  #remember(stat: Stat): void {
    this.#fingerprints.add(this.#fingerprintOf(stat));
    forgetOldest(this.#fingerprints, maxFingerprints);
  }

  /**
   * Identifies a znode until another process takes it over. Times are only compared for equality, so the servers'
   * clocks may be wrong.
   */
  #fingerprintOf({ czxid, ctime, pzxid, cversion, mzxid, mtime, version }: Stat): string {
    const claim = this.#isMarkable ? [pzxid, cversion] : [mzxid, mtime, version];
    return [czxid, ctime, ...claim].join();
  }
}
