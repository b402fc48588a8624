import { EnsembleError } from "../errors.ts";
import type { ProxyTarget } from "../proxy/proxied-connection.ts";
import type { EnsembleProvider, MemberPlan } from "./options.ts";

/** Runs an ensemble's members. The provider returns it with all members started, but not necessarily serving yet. */
export interface Backend {
  readonly provider: EnsembleProvider;
  readonly members: ReadonlyMap<number, BackendMember>;
  /**
   * Cuts the links between these members and all others. Links within each side and client connections are unaffected.
   * The new partition replaces the previous one, and an empty set heals it.
   *
   * @throws UnsupportedError if the ensemble's configuration does not allow partitions
   */
  partition(ids: ReadonlySet<number>): Promise<void>;
  /** Removes everything, whatever its state. */
  dispose(): Promise<void>;
}

/**
 * One member. The ensemble tracks whether it is running, paused or stopped, and makes only calls that are valid in that
 * state.
 */
export interface BackendMember {
  /** The current client address. Rejects while the member is down. */
  address(port: ClientPort): Promise<ProxyTarget>;
  /** Whether its process exists, paused or not. */
  isAlive(): Promise<boolean>;
  /** With `zookeeperHome`, a process member runs that ZooKeeper installation from now on. */
  start(zookeeperHome?: string): Promise<void>;
  /** Sends SIGTERM, then SIGKILL. */
  stop(): Promise<void>;
  kill(): Promise<void>;
  pause(): Promise<void>;
  resume(): Promise<void>;
  /** The last lines of the member's output. */
  logs(): Promise<string>;
}

/** The plain port, or the TLS port. */
export type ClientPort = "client" | "secure";

/** Awaits an action on a member, and wraps its failure in an EnsembleError that names both. */
export async function awaitMember(id: number, verb: string, action: Promise<void>): Promise<void> {
  try {
    await action;
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new EnsembleError(`member ${id}: cannot ${verb}: ${reason}`, { memberId: id, cause });
  }
}

/**
 * The error for a member that exited unexpectedly: Java's exception, if any, on the first line, then the member's last
 * output.
 */
export function exitedError(memberId: number, logs: string): EnsembleError {
  const reason = logs.match(/^(?:Caused by: )?[\w.$]+(?:Exception|Error): .+$/gm)?.at(-1);
  const what = reason === undefined ? "" : ` ${reason.replace("Caused by: ", "")}`;
  return new EnsembleError(`member ${memberId} has exited:${what}\n${logs}`, { memberId });
}

/** The members that lose a partition between `ids` and the rest: the side without the majority of voting members. */
export function losingSide(members: readonly MemberPlan[], ids: ReadonlySet<number>): ReadonlySet<number> {
  const voters = members.filter(({ role }) => role === "participant");
  const haveMajority = voters.filter(({ id }) => ids.has(id)).length > voters.length / 2;
  return new Set(members.map(({ id }) => id).filter((id) => ids.has(id) !== haveMajority));
}
