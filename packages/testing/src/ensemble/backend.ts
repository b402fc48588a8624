import type { WaitStrategy } from "testcontainers";
import { EnsembleError } from "../errors.ts";
import type { ProxyTarget } from "../proxy/proxied-connection.ts";
import type { EnsembleProvider, MemberPlan } from "./options.ts";

/** Runs an ensemble's members. The provider returns it with all members started, which does not mean that they serve. */
export interface Backend {
  readonly provider: EnsembleProvider;
  readonly members: ReadonlyMap<number, BackendMember>;
  /**
   * Cuts the links between these members and all others; links within either side stay, and so do the clients' connections. The new partition
   * replaces the old one; an empty set heals.
   *
   * @throws UnsupportedError where the ensemble's configuration leaves no way to do that
   */
  partition(ids: ReadonlySet<number>): Promise<void>;
  /** Removes everything, whatever its state. */
  dispose(): Promise<void>;
}

/** One member. The ensemble knows which member is running, paused or stopped, and makes only calls that fit. */
export interface BackendMember {
  /** The address for clients now. Rejects while the member is down. */
  address(port: ClientPort): Promise<ProxyTarget>;
  /** Whether its process exists, paused or not. */
  isAlive(): Promise<boolean>;
  /** With `zookeeperHome`, a process runs the ZooKeeper there from now on. */
  start(zookeeperHome?: string): Promise<void>;
  /** Sends SIGTERM, then SIGKILL. */
  stop(): Promise<void>;
  kill(): Promise<void>;
  pause(): Promise<void>;
  resume(): Promise<void>;
  /** The end of the member's output. */
  logs(): Promise<string>;
}

/** The plain port, or the TLS port. */
export type ClientPort = "client" | "secure";

/** A member ended by itself. The first line gives Java's reason, if Java named one; the member's last output follows. */
export function exitedError(memberId: number, logs: string): EnsembleError {
  const reason = logs.match(/^(?:Caused by: )?[\w.$]+(?:Exception|Error): .+$/gm)?.at(-1);
  const what = reason === undefined ? "" : ` ${reason.replace("Caused by: ", "")}`;
  return new EnsembleError(`member ${memberId} has exited:${what}\n${logs}`, { memberId });
}

/** Waits for nothing: members of an ensemble get ready only together, and the ensemble waits for that itself. */
export const startedAtOnce: WaitStrategy = {
  waitUntilReady: () => Promise.resolve(),
  withStartupTimeout: () => startedAtOnce,
  isStartupTimeoutSet: () => true,
  getStartupTimeout: () => 0,
};

/** The members that lose a partition between `ids` and the rest: the side without the majority of voting members. */
export function losingSide(members: readonly MemberPlan[], ids: ReadonlySet<number>): ReadonlySet<number> {
  const voters = members.filter(({ role }) => role === "participant");
  const haveMajority = voters.filter(({ id }) => ids.has(id)).length > voters.length / 2;
  return new Set(members.map(({ id }) => id).filter((id) => ids.has(id) !== haveMajority));
}
