import type { LocalCluster, LocalClusterMemberStatus } from "@quorate/testing";
import { Option } from "commander";
import { parseDuration } from "../shared/duration.ts";
import { CommandError, ExitStatus } from "../shared/exit-status.ts";
import type { Run } from "../shared/run.ts";
import { safeLine } from "../shared/safe-text.ts";

/** The option of `up` and of the commands that act on members. */
export function readyTimeout(): Option {
  const option = new Option("-t, --timeout <duration>", "how long they may take to get ready");
  return option.argParser(parseDuration).default(60_000);
}

/**
 * Starts these members, and waits until all running members serve.
 *
 * @throws CommandError with the reason of a member that has exited, after printing its log; TimeoutError; EnsembleError
 */
export async function startMembers(
  { out, signal }: Run,
  ensemble: LocalCluster,
  ids: readonly number[],
  timeoutMs: number,
): Promise<void> {
  try {
    await Promise.all(ids.map((id) => ensemble.start(id)));
    await ensemble.ready({ timeoutMs, signal });
  } catch (error) {
    const [what = "", ...log] = error instanceof Error ? error.message.split("\n") : [];
    if (out.isJson || log.length === 0) throw error;
    for (const line of log) out.note(safeLine(line));
    throw new CommandError(what, ExitStatus.failed, { cause: error });
  }
}

export function countOfServers(count: number): string {
  return count === 1 ? "1 server" : `${count} servers`;
}

/**
 * Groups members for a restart, in order. First come all members that do not serve, because a quorum may need several of them. Then the
 * serving ones follow one by one, the leader last, so that there is only one election.
 */
export function turns(members: readonly LocalClusterMemberStatus[], ids: readonly number[]): number[][] {
  const wanted = members.filter(({ id }) => ids.includes(id));
  const isMissing = ({ mode }: LocalClusterMemberStatus): boolean => mode === "stopped" || mode === "unreachable";
  const missing = wanted.filter(isMissing).map(({ id }) => id);
  const serving = wanted.filter((member) => !isMissing(member));
  serving.sort((a, b) => Number(a.mode === "leader") - Number(b.mode === "leader"));
  return [...(missing.length === 0 ? [] : [missing]), ...serving.map(({ id }) => [id])];
}
