import type { RandomSource } from "@quorate/core";
import type { EmbeddedServerError } from "../errors.ts";
import { AccessControl } from "./acl/access-control.ts";
import { wallClockMs } from "./clock.ts";
import { ephemeralOverflow } from "./sessions/ephemeral-limit.ts";
import type { Session } from "./sessions/session-tracker.ts";
import { SessionTracker } from "./sessions/session-tracker.ts";
import { DataTree } from "./tree/data-tree.ts";
import { overdue, Reaper } from "./tree/reaper.ts";
import { type TreeSnapshot, znodesOf } from "./tree/snapshot.ts";
import type { Transaction } from "./tree/znode.ts";
import type { Rules } from "./version.ts";
import { Watches } from "./watches/watches.ts";

export interface ServerStateOptions {
  readonly rules: Rules;
  readonly tickTimeMs: number;
  readonly random: RandomSource;
  readonly withSasl: boolean;
  readonly containerCheckIntervalMs: number;
  readonly maxRequestBytes: number;
  readonly enforceQuota: boolean;
  /** Called when a session has ended that would have destroyed a real ensemble. */
  onFatal(): void;
}

/** Everything that a server knows: znodes, sessions and watches. It does no I/O. Its only timers expire sessions and reap znodes. */
export class ServerState {
  readonly rules: Rules;
  readonly watches: Watches;
  readonly tree: DataTree;
  readonly sessions: SessionTracker;
  readonly access: AccessControl;
  readonly maxRequestBytes: number;
  readonly enforceQuota: boolean;
  readonly #options: ServerStateOptions;
  readonly #reaper: Reaper;
  #lastZxid = 0n;
  /** Set once the end of a session has destroyed this server. */
  fatalError: EmbeddedServerError | undefined;

  constructor(options: ServerStateOptions) {
    const { rules, tickTimeMs, random, withSasl, containerCheckIntervalMs } = options;
    this.#options = options;
    this.maxRequestBytes = options.maxRequestBytes;
    this.enforceQuota = options.enforceQuota;
    this.rules = rules;
    this.watches = new Watches(rules);
    // The configuration became a znode together with the request that changes it.
    this.tree = new DataTree((change) => this.watches.changed(change), {
      hasConfig: !rules.unknown.has("reconfig"),
      sequenceSticks: rules.sequenceSticks,
    });
    this.#reaper = new Reaper(containerCheckIntervalMs, () => this.reap());
    this.access = new AccessControl({ withSasl });
    this.sessions = new SessionTracker({
      tickTimeMs,
      random,
      onExpired: (session) => this.#sessionEnded(session, "expired"),
    });
  }

  /** Zxid of the last transaction, failed ones included. */
  get lastZxid(): bigint {
    return this.#lastZxid;
  }

  /** For requests that change nothing. */
  get latest(): Transaction {
    return { zxid: this.#lastZxid, time: 0n };
  }

  /** Runs one transaction. A failed one takes a zxid too, as on a standalone server. */
  write<T>(change: (transaction: Transaction) => T, committedZxid: bigint = this.#lastZxid): T {
    const result = this.apply({ zxid: this.#lastZxid + 1n, time: BigInt(wallClockMs()), committedZxid }, change);
    this.#watchForReaping();
    return result;
  }

  /** Runs a transaction that got its place in the order elsewhere. */
  apply<T>(transaction: Transaction, change: (transaction: Transaction) => T): T {
    this.#lastZxid = transaction.zxid;
    return change(transaction);
  }

  /** A new session takes a zxid, unless it is a local one. */
  openSession(timeoutMs: number, isLocal: boolean): Session {
    if (!isLocal) this.write(() => {});
    return this.sessions.open(timeoutMs, isLocal);
  }

  closeSession(session: Session): void {
    this.sessions.remove(session);
    this.#sessionEnded(session, "closed");
  }

  /** Deletes the overdue containers and TTL nodes, each in a transaction of its own. */
  reap(): void {
    for (const path of overdue(this.tree)) this.write((transaction) => this.tree.delete(path, transaction));
    this.#watchForReaping();
  }

  /** Nothing expires or is reaped until `resume`, though time goes on. */
  pause(): void {
    this.sessions.pause();
    this.#reaper.stop();
  }

  /** Expires all overdue sessions at once. */
  resume(): void {
    this.sessions.resume();
    this.#watchForReaping();
  }

  /** Replaces the server's znodes by those of a snapshot. */
  load(snapshot: TreeSnapshot): void {
    const znodes = znodesOf(snapshot, (sessionId) => this.sessions.all.has(sessionId));
    const zxid = BigInt(snapshot.zxid);
    // Clients refuse a server whose last zxid is lower than one that they have seen.
    if (zxid > this.#lastZxid) this.#lastZxid = zxid;
    this.write(() => this.tree.replace(znodes));
  }

  stop(): void {
    this.sessions.clear();
    this.#reaper.stop();
  }

  #watchForReaping(): void {
    if (this.tree.lifetimes.reapable.size > 0) this.#reaper.start();
  }

  /** One transaction deletes the ephemeral znodes. A local session has none, and takes no zxid. */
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
