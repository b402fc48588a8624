import type { ServerState } from "../../embedded/server-state.ts";
import type { ResumeRequest } from "../../embedded/write-sequencer.ts";
import type { Host } from "../time/host.ts";
import type { Log, LogEntry, Proposal, RequestOrigin } from "./proposal.ts";

/** A member disconnects a peer after this many ticks without a message. The leader pings every half tick. */
export const syncLimitTicks = 5;

export function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1;
}

/** A follower's connection to its leader. */
export interface FollowerConnection {
  /** Whether the connection is open, as far as the leader knows. */
  isOpen: boolean;
}

/** A member, as the others see it. */
export interface Peer {
  readonly id: number;
  readonly host: Host;
  readonly log: Log;
  readonly role: Role;
  /** Syncs with the leader's log and starts following, unless it has promised to follow a later leader. */
  follow(
    leader: Peer,
    leading: Leader,
    connection: FollowerConnection,
    from: number,
    entries: readonly LogEntry[],
  ): void;
  /** Its follower role in this epoch; undefined if it no longer has that role. */
  following(epoch: number): Follower | undefined;
  /** Enters the LOOKING state, and serves no clients until there is a new leader. */
  startLooking(): void;
}

/** A member, as its role sees it. */
export interface Self extends Peer {
  readonly state: ServerState;
  /** ZooKeeper's tick, in milliseconds. */
  readonly tickTimeMs: number;
  readonly containerCheckIntervalMs: number;
  /** Sends a message to another member. It arrives if the member can be reached, and is still the same process. */
  send(peer: Peer, what: () => void): void;
  /** Commits this much of the log, and applies it. */
  commit(length: number): void;
  /** Adds the change to the run's event log. */
  logEntry(entry: LogEntry): void;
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
  /** Assigns a zxid to a change and sends it to the followers. */
  propose(proposal: Proposal, origin?: RequestOrigin): void;
  /** Proposes to delete the empty containers and the expired TTL znodes. */
  reap(): void;
  /** A follower has this much of the log on its disk. */
  acknowledged(peer: Peer, length: number): void;
  /** Handles a follower's heartbeat, which lists its active sessions and their timeouts. */
  onHeartbeat(peer: Peer, sessions: ReadonlyMap<bigint, number>): void;
  touch(sessionId: bigint, timeoutMs: number): void;
  /** Whether the session that a client wants to resume is still valid. If so, this member now owns it. */
  revalidate(claim: ResumeRequest, memberId: number): boolean;
  /** Whether this member serves the session, as far as the leader knows. */
  isServedBy(sessionId: bigint, memberId: number): boolean;
  /** Calls back once every earlier proposal is committed, or immediately if there is none pending. */
  sync(done: () => void): void;
  stop(): void;
}

export interface Follower {
  readonly name: "following";
  readonly epoch: number;
  readonly leader: Peer;
  /** True once the leader has a quorum and this member has all previously committed changes. */
  readonly isActive: boolean;
  proposed(at: number, entry: LogEntry): void;
  committed(length: number): void;
  pinged(): void;
  touch(sessionId: bigint, timeoutMs: number): void;
  /** Sends a request to the leader. It is dropped if the leader has stepped down. */
  sendToLeader(request: (leading: Leader) => void): void;
  stop(): void;
}
