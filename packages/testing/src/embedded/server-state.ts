import type { RandomSource } from "@quorate/core";
import { isSameBytes } from "@quorate/core/internal";
import type { EmbeddedServerError } from "../errors.ts";
import { AccessControl } from "./acl/access-control.ts";
import { serverTimeMs } from "./clock.ts";
import { ephemeralOverflow } from "./sessions/ephemeral-limit.ts";
import type { Session } from "./sessions/session-tracker.ts";
import { SessionTracker } from "./sessions/session-tracker.ts";
import { DataTree } from "./tree/data-tree.ts";
import { findReapable, Reaper } from "./tree/reaper.ts";
import { type TreeSnapshot, znodesOf } from "./tree/snapshot.ts";
import type { Transaction, Znode } from "./tree/znode.ts";
import type { VersionTraits } from "./version.ts";
import { Watches } from "./watches/watches.ts";

export interface ServerStateOptions {
  readonly rules: VersionTraits;
  readonly tickTimeMs: number;
  readonly random: RandomSource;
  readonly withSasl: boolean;
  readonly containerCheckIntervalMs: number;
  readonly maxRequestBytes: number;
  readonly enforceQuota: boolean;
  /** Called after the end of a session that would have broken a real ensemble. */
  onFatal(): void;
}

/** The server's znodes, sessions and watches. It does no I/O. Its only timers expire sessions and reap znodes. */
export class ServerState {
  readonly rules: VersionTraits;
  readonly watches: Watches;
  readonly tree: DataTree;
  readonly sessions: SessionTracker;
  readonly access: AccessControl;
  readonly maxRequestBytes: number;
  readonly enforceQuota: boolean;
  readonly #options: ServerStateOptions;
  readonly #reaper: Reaper;
  /** The data that edited snapshots have replaced, by mzxid and path. A test may load such a snapshot again. */
  readonly #dataBeforeEdits = new Map<string, Uint8Array | null>();
  #lastZxid = 0n;
  /** Set once the end of a session has broken this server. */
  fatalError: EmbeddedServerError | undefined;

  constructor(options: ServerStateOptions) {
    const { rules, tickTimeMs, random, withSasl, containerCheckIntervalMs } = options;
    this.#options = options;
    this.maxRequestBytes = options.maxRequestBytes;
    this.enforceQuota = options.enforceQuota;
    this.rules = rules;
    this.watches = new Watches(rules);
    // The configuration became a znode together with the request that changes it.
    this.tree = new DataTree((change) => this.watches.onChange(change), {
      hasConfig: !rules.unknown.has("reconfig"),
      sequenceSticks: rules.sequenceSticks,
      keeper: rules.keeper,
    });
    this.#reaper = new Reaper(containerCheckIntervalMs, () => this.reap());
    this.access = new AccessControl({ withSasl });
    this.sessions = new SessionTracker({
      tickTimeMs,
      random,
      firstId: rules.keeper === undefined ? undefined : 1n,
      onExpired: (session) => this.#sessionEnded(session, "expired"),
    });
  }

  /** Zxid of the last transaction, failed ones included. */
  get lastZxid(): bigint {
    return this.#lastZxid;
  }

  /** The transaction to pass to reads. */
  get latest(): Transaction {
    return { zxid: this.#lastZxid, time: 0n };
  }

  /** Runs one transaction. As on a standalone server, a failed one also consumes a zxid. */
  write<T>(change: (transaction: Transaction) => T, committedZxid: bigint = this.#lastZxid): T {
    const result = this.apply({ zxid: this.#lastZxid + 1n, time: BigInt(serverTimeMs()), committedZxid }, change);
    this.#watchForReaping();
    return result;
  }

  /** Runs a transaction whose zxid was assigned elsewhere. */
  apply<T>(transaction: Transaction, change: (transaction: Transaction) => T): T {
    this.#lastZxid = transaction.zxid;
    return change(transaction);
  }

  /** Opening a session consumes a zxid, unless the session is local. */
  openSession(timeoutMs: number, isLocal: boolean): Session {
    if (!isLocal) this.write(() => {});
    return this.sessions.open(timeoutMs, isLocal);
  }

  closeSession(session: Session): void {
    this.sessions.remove(session);
    this.#sessionEnded(session, "closed");
  }

  /** Deletes empty containers and expired TTL nodes, each in its own transaction. */
  reap(): void {
    for (const path of findReapable(this.tree, this.rules)) {
      this.write((transaction) => this.tree.delete(path, transaction));
    }
    this.#watchForReaping();
  }

  /** Suspends expiry and reaping until `resume`. The clock keeps running. */
  pause(): void {
    this.sessions.pause();
    this.#reaper.stop();
  }

  /** Immediately expires the sessions that timed out during the pause. */
  resume(): void {
    this.sessions.resume();
    this.#watchForReaping();
  }

  /** Replaces the server's znodes with those of a snapshot. */
  load(snapshot: TreeSnapshot): void {
    const znodes = znodesOf(snapshot, (sessionId) => this.sessions.all.has(sessionId));
    const zxid = BigInt(snapshot.zxid);
    // Clients cannot connect to a server whose last zxid is lower than one that they have seen.
    if (zxid > this.#lastZxid) this.#lastZxid = zxid;
    this.write((transaction) => {
      // Caches ignore a read with an mzxid that they know, so edited data needs a new one.
      for (const [path, node] of znodes) if (this.#isEdited(path, node)) node.mzxid = transaction.zxid;
      this.tree.replace(znodes);
    });
  }

  /** Whether this server has had other data under the same mzxid. */
  #isEdited(path: string, { mzxid, data }: Znode): boolean {
    const key = `${mzxid}${path}`;
    const stored = this.tree.nodes.get(path);
    const original = stored?.mzxid === mzxid ? stored.data : this.#dataBeforeEdits.get(key);
    if (original === undefined || isSameBytes(original, data)) return false;
    this.#dataBeforeEdits.set(key, original);
    return true;
  }

  stop(): void {
    this.sessions.clear();
    this.#reaper.stop();
  }

  #watchForReaping(): void {
    if (this.tree.lifetimes.reapable.size > 0) this.#reaper.start();
  }

  /** Deletes the ephemeral znodes in one transaction. A local session has none, and consumes no zxid. */
  #sessionEnded(session: Session, how: "closed" | "expired"): void {
    this.fatalError ??= ephemeralOverflow(this, session.id);
    if (this.fatalError !== undefined) return this.#options.onFatal();
    if (!session.isLocal) {
      this.write((transaction) => {
        for (const path of [...this.tree.lifetimes.ephemeralsOf(session.id)]) this.tree.delete(path, transaction);
      });
    }
    if (how === "expired") session.connection?.drop("expired");
  }
}
