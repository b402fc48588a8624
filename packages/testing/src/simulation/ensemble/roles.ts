import type { Claim } from "../../embedded/authority.ts";
import type { ServerState } from "../../embedded/server-state.ts";
import type { Host } from "../time/host.ts";
import type { Entry, Log, Proposal, Ticket } from "./proposal.ts";

/** A member gives the others up after this many of ZooKeeper's ticks without a message. The leader sends one every half tick. */
export const syncLimitTicks = 5;

export function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1;
}

/** A follower's connection to its leader. */
export interface Tie {
  /** Whether the connection is open, as far as the leader knows. */
  isOpen: boolean;
}

/** A member, as the others see it. */
export interface Peer {
  readonly id: number;
  readonly host: Host;
  readonly log: Log;
  readonly role: Role;
  /** Takes the entries that it lacks from the leader's log, and follows, unless it has promised a later leader not to. */
  follow(leader: Peer, leading: Leader, tie: Tie, from: number, entries: readonly Entry[]): void;
  /** Its role under the leader of this epoch; undefined if that is over. */
  following(epoch: number): Follower | undefined;
  /** Gives its leader up, and serves nobody until there is a new one. */
  look(): void;
}

/** A member, as its role sees it. */
export interface Self extends Peer {
  readonly state: ServerState;
  /** ZooKeeper's time unit, milliseconds. */
  readonly tickTimeMs: number;
  readonly containerCheckIntervalMs: number;
  /** Sends a message to another member. It arrives if the member can be reached, and is still the same process. */
  tell(peer: Peer, what: () => void): void;
  /** Commits this much of the log, and applies it. */
  commit(length: number): void;
  /** Adds the change to the story, for people who read how a run went. */
  tellStory(entry: Entry): void;
}

export type Role = Looking | Leader | Follower;

export interface Looking {
  readonly name: "looking";
  readonly isActive: false;
  stop(): void;
}

export interface Leader {
  readonly name: "leading";
  readonly epoch: number;
  /** Whether a majority has accepted this leader. */
  readonly isActive: boolean;
  /** Sends a member the entries that it lacks. The member follows once they have arrived. */
  admit(peer: Peer): void;
  lost(peer: Peer): void;
  /** Gives a change its place in the order, and tells the followers. */
  propose(proposal: Proposal, ticket?: Ticket): void;
  /** Proposes to delete the empty containers and the expired TTL znodes. */
  reap(): void;
  /** A follower has this much of the log on its disk. */
  acknowledged(peer: Peer, length: number): void;
  /** A follower gives a sign of life, with the sessions whose clients it has heard from, and their timeouts. */
  heard(peer: Peer, sessions: ReadonlyMap<bigint, number>): void;
  touch(sessionId: bigint, timeoutMs: number): void;
  /** Whether the session lives that a client wants back. If so, this member serves it from now on. */
  revalidate(claim: Claim, memberId: number): boolean;
  /** Whether this member serves the session, as far as the leader knows. */
  isServedBy(sessionId: bigint, memberId: number): boolean;
  /** Calls back once every earlier proposal is committed; at once if that is so already. */
  sync(done: () => void): void;
  stop(): void;
}

export interface Follower {
  readonly name: "following";
  readonly epoch: number;
  readonly leader: Peer;
  /** Whether the leader has its majority, and this member has every change that was committed before. */
  readonly isActive: boolean;
  proposed(at: number, entry: Entry): void;
  committed(length: number): void;
  pinged(): void;
  touch(sessionId: bigint, timeoutMs: number): void;
  /** Asks the leader something, as long as it still leads. */
  ask(question: (leading: Leader) => void): void;
  stop(): void;
}
