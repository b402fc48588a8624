import type { RecipeName } from "../history/records.ts";

/** The faults that affect ensemble members. */
export const memberFaults = [
  "kill-leader",
  "kill-follower",
  "pause-leader",
  "pause-follower",
  "isolate-leader",
  "isolate-follower",
  "lose-quorum",
] as const;
export type MemberFault = (typeof memberFaults)[number];

/** The faults that affect one contender or its connections. See `harness/contender-faults.ts`. */
export const contenderFaults = [
  /** SIGSTOP until its session has expired. */
  "freeze",
  /** A brief SIGSTOP. */
  "hiccup",
  "kill",
  "cut",
  "refuse",
  "blackhole",
  "delay",
  /** The servers apply a request, but the response is dropped. */
  "drop-reply",
  /** A partition that lasts until the servers have expired its session. */
  "expire",
  /** A partition that ends after the client has abandoned its session, but before the servers have expired it. */
  "early-loss",
  /** Another client deletes a holder's znode. */
  "evict",
] as const;
export type ContenderFault = (typeof contenderFaults)[number];
export type Fault = MemberFault | ContenderFault;

/** The requests whose responses can be dropped. */
export const droppedRequests = ["create", "delete", "multi", "read"] as const;
export type DroppedRequest = (typeof droppedRequests)[number];

interface Timed {
  /** The delay after the end of the previous step. */
  readonly afterMs: number;
  /** How long the fault lasts, unless a condition ends it. */
  readonly forMs: number;
}

export interface MemberStep extends Timed {
  readonly fault: MemberFault;
  /** A number in [0, 1) that selects one of the eligible members. */
  readonly choice: number;
}

export interface ContenderStep extends Timed {
  readonly fault: ContenderFault;
  /**
   * Targets the current holder of this recipe. If it is undefined or has no holder, `choice`, in [0, 1), selects the
   * target.
   */
  readonly holderOf: RecipeName | undefined;
  readonly choice: number;
  readonly delayMs: number;
  readonly request: DroppedRequest;
}
