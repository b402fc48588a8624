import { ErrorCode } from "@quorate/protocol";
import { ExpiryQueue } from "../../embedded/sessions/expiry-queue.ts";
import { findReapable } from "../../embedded/tree/reaper.ts";
import type { ResumeRequest } from "../../embedded/write-sequencer.ts";
import type { Proposal, RequestOrigin } from "./proposal.ts";
import type { FollowerConnection, Leader, Peer, Role, Self } from "./roles.ts";
import { majorityOf, syncLimitTicks } from "./roles.ts";

interface Voter extends FollowerConnection {
  readonly peer: Peer;
  /** The member's role before it starts following. */
  readonly was: Role;
  /** Length of the leader's log that the member has on its disk. */
  acknowledged: number;
  /** The committed log length that was last sent to the member; undefined before the first message. */
  sentCommitted: number | undefined;
  heardAt: number;
  /** Whether the member had timed out at the last heartbeat. */
  wasSilent: boolean;
}

/** The leader role: orders all changes and expires sessions. */
export class Leading implements Leader {
  readonly name = "leading" as const;
  readonly epoch: number;
  readonly #self: Self;
  readonly #size: number;
  readonly #followers = new Map<number, Voter>();
  readonly #expiry: ExpiryQueue<bigint>;
  /** The member that owns each session that is not closing; undefined until a member claims the session. */
  readonly #servedBy = new Map<bigint, number | undefined>();
  readonly #timers: (() => void)[] = [];
  #syncs: { readonly upTo: number; readonly done: () => void }[] = [];
  #counter = 0;
  #isActive = false;

  constructor(self: Self, epoch: number, size: number) {
    this.#self = self;
    this.epoch = epoch;
    this.#size = size;
    self.log.promised = epoch;
    this.#expiry = new ExpiryQueue(self.tickTimeMs, (sessionId) => this.propose({ kind: "close", sessionId }));
    this.#every(self.tickTimeMs / 2, () => this.#heartbeat());
    this.#every(self.containerCheckIntervalMs, () => this.reap());
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  /** Starts leading. A single server needs no votes, so it commits immediately. */
  start(): void {
    this.#commit();
  }

  reap(): void {
    if (!this.#isActive) return;
    const { tree, rules } = this.#self.state;
    for (const path of findReapable(tree, rules)) this.propose({ kind: "reap", path });
  }

  admit(peer: Peer): void {
    const { log, host } = this.#self;
    const { role } = peer;
    if (role.name !== "looking") return;
    // The member has seen a later leader or a longer log, so a new election is needed.
    if (peer.log.promised > this.epoch || peer.log.isAheadOf(log)) return this.#self.startLooking();
    // The member is already joining this leader. A new connection would close the one that it is about to use.
    if (this.#followers.get(peer.id)?.was === role) return;
    this.#forget(peer);
    const { from, entries } = log.difference(peer.log);
    const voter: Voter = {
      peer,
      was: role,
      isOpen: true,
      acknowledged: 0,
      sentCommitted: undefined,
      heardAt: host.monotonicMs,
      wasSilent: false,
    };
    this.#followers.set(peer.id, voter);
    // If the member has followed another leader in the meantime, it needs different entries, so these are discarded.
    this.#self.send(peer, () => peer.role === role && peer.follow(this.#self, this, voter, from, entries));
  }

  lost(peer: Peer): void {
    if (this.#forget(peer)) this.#disconnect(peer);
    if (this.#followers.size + 1 < majorityOf(this.#size)) this.#self.startLooking();
  }

  propose(proposal: Proposal, origin?: RequestOrigin): void {
    const { log, host } = this.#self;
    const zxid = (BigInt(this.epoch) << 32n) + BigInt(++this.#counter);
    const err = this.#validate(proposal, origin);
    const committedZxid = this.#self.state.lastZxid;
    const entry = { zxid, time: BigInt(Math.floor(host.wallMs)), committedZxid, proposal, err, origin };
    this.#self.logEntry(entry);
    const at = log.length;
    log.append(entry);
    for (const { peer } of this.#followers.values()) {
      this.#self.send(peer, () => peer.following(this.epoch)?.proposed(at, entry));
    }
    this.#commit();
  }

  acknowledged(peer: Peer, length: number): void {
    const follower = this.#followers.get(peer.id);
    if (follower === undefined) return;
    follower.acknowledged = Math.max(follower.acknowledged, length);
    this.#commit();
    if (this.#isActive) this.#sendCommit(follower);
  }

  onHeartbeat(peer: Peer, sessions: ReadonlyMap<bigint, number>): void {
    const follower = this.#followers.get(peer.id);
    if (follower !== undefined) follower.heardAt = this.#self.host.monotonicMs;
    for (const [sessionId, timeoutMs] of sessions) this.touch(sessionId, timeoutMs);
  }

  touch(sessionId: bigint, timeoutMs: number): void {
    if (this.#servedBy.has(sessionId)) this.#expiry.touch(sessionId, timeoutMs);
  }

  revalidate({ sessionId, password, timeoutMs }: ResumeRequest, memberId: number): boolean {
    const session = this.#self.state.sessions.all.get(sessionId);
    if (!this.#servedBy.has(sessionId) || session?.password.equals(password) !== true) return false;
    this.#servedBy.set(sessionId, memberId);
    this.touch(sessionId, timeoutMs);
    return true;
  }

  isServedBy(sessionId: bigint, memberId: number): boolean {
    return (this.#servedBy.get(sessionId) ?? memberId) === memberId;
  }

  sync(done: () => void): void {
    const { length, committed } = this.#self.log;
    if (length === committed) done();
    else this.#syncs.push({ upTo: length, done });
  }

  stop(): void {
    // Late messages from followers must not restart expiry, or this member would expire the next leader's sessions.
    this.#servedBy.clear();
    this.#expiry.clear();
    for (const stop of this.#timers) stop();
    for (const { peer } of this.#followers.values()) this.#disconnect(peer);
    this.#followers.clear();
  }

  /** Removes a follower. Its messages that are still in flight on this connection are lost. */
  #forget(peer: Peer): boolean {
    const voter = this.#followers.get(peer.id);
    if (voter !== undefined) voter.isOpen = false;
    return this.#followers.delete(peer.id);
  }

  /** Closes the connection to a follower, which notices when the message arrives. */
  #disconnect(peer: Peer): void {
    this.#self.send(peer, () => peer.following(this.epoch) !== undefined && peer.startLooking());
  }

  /**
   * Validates a proposal and updates session ownership before the vote.
   *
   * @returns an error code if it is rejected; otherwise 0
   */
  #validate(proposal: Proposal, origin: RequestOrigin | undefined): number {
    if (proposal.kind === "open") this.#track(proposal.sessionId, proposal.timeoutMs, origin?.memberId);
    if (proposal.kind === "close") {
      this.#servedBy.delete(proposal.sessionId);
      this.#expiry.remove(proposal.sessionId);
    }
    if (proposal.kind !== "request" || origin === undefined) return 0;
    const { sessionId } = proposal;
    if (!this.#servedBy.has(sessionId)) return ErrorCode.SESSION_EXPIRED;
    if (!this.isServedBy(sessionId, origin.memberId)) return ErrorCode.SESSION_MOVED;
    this.#servedBy.set(sessionId, origin.memberId);
    return 0;
  }

  #track(sessionId: bigint, timeoutMs: number, memberId?: number): void {
    this.#servedBy.set(sessionId, memberId);
    this.touch(sessionId, timeoutMs);
  }

  #heartbeat(): void {
    const { host, tickTimeMs } = this.#self;
    for (const follower of [...this.#followers.values()]) {
      const { peer, heardAt, wasSilent } = follower;
      follower.wasSilent = host.monotonicMs - heardAt > syncLimitTicks * tickTimeMs;
      // A leader that was frozen keeps serving its clients for one more heartbeat.
      if (follower.wasSilent && wasSilent) this.lost(peer);
      else this.#self.send(peer, () => peer.following(this.epoch)?.pinged());
    }
  }

  /** Commits every change that a majority has on disk, including those that earlier leaders had proposed. */
  #commit(): void {
    const { log, state } = this.#self;
    const committed = this.#majorityLength();
    const isNew = !this.#isActive && committed === log.length;
    if (committed <= log.committed && !isNew) return;
    this.#self.commit(committed);
    if (isNew) {
      this.#isActive = true;
      log.epoch = this.epoch;
      for (const { id, timeoutMs } of state.sessions.all.values()) this.#track(id, timeoutMs);
    }
    if (this.#isActive) for (const follower of this.#followers.values()) this.#sendCommit(follower);
    const due = this.#syncs.filter(({ upTo }) => upTo <= committed);
    this.#syncs = this.#syncs.filter(({ upTo }) => upTo > committed);
    for (const { done } of due) done();
  }

  /** Length of the log that a majority has on its disks. */
  #majorityLength(): number {
    const others = majorityOf(this.#size) - 1;
    if (others === 0) return this.#self.log.length;
    let most = 0;
    for (const { acknowledged } of this.#followers.values()) {
      let having = 0;
      for (const other of this.#followers.values()) if (other.acknowledged >= acknowledged) having++;
      if (having >= others) most = Math.max(most, acknowledged);
    }
    return most;
  }

  #sendCommit(follower: Voter): void {
    const { committed } = this.#self.log;
    if (committed === follower.sentCommitted) return;
    follower.sentCommitted = committed;
    const { peer } = follower;
    this.#self.send(peer, () => peer.following(this.epoch)?.committed(committed));
  }

  #every(intervalMs: number, run: () => void): void {
    const timer = setInterval(run, intervalMs);
    this.#timers.push(() => clearInterval(timer));
  }
}
