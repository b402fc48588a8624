import type { Entry } from "./proposal.ts";
import type { Follower, Leader, Peer, Self, Tie } from "./roles.ts";
import { syncLimitTicks } from "./roles.ts";

/** The role of a member while another one leads: it takes over the leader's changes, a little later. */
export class Following implements Follower {
  readonly name = "following" as const;
  readonly leader: Peer;
  readonly #leading: Leader;
  readonly #tie: Tie;
  readonly #self: Self;
  readonly #timer: ReturnType<typeof setInterval>;
  /** The sessions, with their timeouts, whose clients this member has heard from since it last told the leader. */
  #touched = new Map<bigint, number>();
  #heardAt: number;
  /** The leader has its majority, and this member has every change that was committed before. */
  isActive = false;

  constructor(self: Self, leader: Peer, leading: Leader, tie: Tie) {
    this.#self = self;
    this.leader = leader;
    this.#leading = leading;
    this.#tie = tie;
    this.#heardAt = self.host.monotonicMs;
    this.#timer = setInterval(() => {
      // After a freeze, the member first handles the messages that came meanwhile.
      if (this.#isAlone) self.host.after(0, () => this.#isAlone && self.role === this && self.look());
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

  proposed(at: number, entry: Entry): void {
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
    this.ask((leading) => leading.heard(this.#self, touched));
  }

  /** Asks the leader something, as long as it still leads and has not given this member up. */
  ask(question: (leading: Leader) => void): void {
    this.#self.tell(this.leader, () => {
      if (this.#tie.isOpen && this.leader.role === this.#leading) question(this.#leading);
    });
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #acknowledge(): void {
    const { length } = this.#self.log;
    this.ask((leading) => leading.acknowledged(this.#self, length));
  }
}
