import type { LogEntry } from "./proposal.ts";
import type { Follower, FollowerConnection, Leader, Peer, Self } from "./roles.ts";
import { syncLimitTicks } from "./roles.ts";

/** The follower role: replicates the leader's log. */
export class Following implements Follower {
  readonly name = "following" as const;
  readonly leader: Peer;
  readonly #leading: Leader;
  readonly #connection: FollowerConnection;
  readonly #self: Self;
  readonly #timer: ReturnType<typeof setInterval>;
  /** The sessions that were active since the last report to the leader, with their timeouts. */
  #touched = new Map<bigint, number>();
  #heardAt: number;
  /** True once the leader has a quorum and this member has all previously committed changes. */
  isActive = false;

  constructor(self: Self, leader: Peer, leading: Leader, connection: FollowerConnection) {
    this.#self = self;
    this.leader = leader;
    this.#leading = leading;
    this.#connection = connection;
    this.#heardAt = self.host.monotonicMs;
    this.#timer = setInterval(() => {
      // After a freeze, handle the queued messages first.
      if (this.#isAlone) self.host.after(0, () => this.#isAlone && self.role === this && self.startLooking());
    }, self.tickTimeMs / 2);
    this.#acknowledge();
  }

  get epoch(): number {
    return this.#leading.epoch;
  }

  get #isAlone(): boolean {
    return this.#self.host.monotonicMs - this.#heardAt > syncLimitTicks * this.#self.tickTimeMs;
  }

  touch(sessionId: bigint, timeoutMs: number): void {
    this.#touched.set(sessionId, timeoutMs);
  }

  proposed(at: number, entry: LogEntry): void {
    const { log } = this.#self;
    if (at !== log.length) return;
    log.append(entry);
    this.#acknowledge();
  }

  committed(length: number): void {
    this.isActive = true;
    this.#self.commit(length);
  }

  pinged(): void {
    this.#heardAt = this.#self.host.monotonicMs;
    const touched = this.#touched;
    this.#touched = new Map();
    this.sendToLeader((leading) => leading.onHeartbeat(this.#self, touched));
  }

  /** Sends a request to the leader. It is dropped if the leader has stepped down or disconnected this member. */
  sendToLeader(request: (leading: Leader) => void): void {
    this.#self.send(this.leader, () => {
      if (this.#connection.isOpen && this.leader.role === this.#leading) request(this.#leading);
    });
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #acknowledge(): void {
    const { length } = this.#self.log;
    this.sendToLeader((leading) => leading.acknowledged(this.#self, length));
  }
}
