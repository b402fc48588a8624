import { awaitAll, hex } from "@quorate/core/internal";
import type { LocalCluster, LocalClusterMemberStatus } from "@quorate/testing";
import { type Command, Option } from "commander";
import { CommandError, ExitStatus } from "../../cli/exit-status.ts";
import { loadTesting } from "../../cli/load-testing.ts";
import { parseDuration } from "../../cli/option-values.ts";
import type { Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { statePath } from "../../cli/user.ts";

export interface DirectoryOptions {
  readonly dir: string;
}

/** The default directory is per user, so that `up` and `down` refer to the same ensemble from any working directory. */
export function addDirectoryOption(command: Command): Command {
  return command.option("-d, --dir <directory>", "directory for the ensemble's files", statePath("ensemble"));
}

/** @throws CommandError if the directory has no ensemble */
export async function openEnsemble(dir: string): Promise<LocalCluster> {
  const found = await (await loadTesting()).LocalCluster.open(dir);
  if (found === undefined)
    throw new CommandError(`no ensemble in ${dir}; run 'quorate ensemble up'`, ExitStatus.noNode);
  return found;
}

/** The `--timeout` option of `up`, `start`, `stop` and `restart`. */
export function readyTimeout(): Option {
  const option = new Option("-t, --timeout <duration>", "how long to wait for the servers to be ready");
  return option.argParser(parseDuration).default(60_000);
}

/**
 * Starts the given members, and waits until all running members are serving.
 *
 * @throws CommandError if a member exits, after printing its log; TimeoutError; EnsembleError
 */
export async function startMembers(
  { out, signal }: Run,
  ensemble: LocalCluster,
  ids: readonly number[],
  timeoutMs: number,
): Promise<void> {
  try {
    await awaitAll(ids.map((id) => ensemble.start(id)));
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
 * Splits members into batches for a rolling restart. Members that are down restart first and together, because a quorum
 * may need several of them. The others follow one at a time, the leader last, so that there is only one election.
 */
export function restartBatches(members: readonly LocalClusterMemberStatus[], ids: readonly number[]): number[][] {
  const wanted = members.filter(({ id }) => ids.includes(id));
  const isMissing = ({ mode }: LocalClusterMemberStatus): boolean => mode === "stopped" || mode === "unreachable";
  const missing = wanted.filter(isMissing).map(({ id }) => id);
  const serving = wanted.filter((member) => !isMissing(member));
  serving.sort((a, b) => Number(a.mode === "leader") - Number(b.mode === "leader"));
  return [...(missing.length === 0 ? [] : [missing]), ...serving.map(({ id }) => [id])];
}

export interface EnsembleView {
  readonly members: readonly LocalClusterMemberStatus[];
  /**
   * True if exactly one member is the leader or standalone, and a majority of voters is serving. A leader can take a
   * few seconds to notice that it has lost its majority.
   */
  readonly quorum: boolean;
  /** Every member runs in its configured role. */
  readonly asConfigured: boolean;
}

export async function viewOf(ensemble: LocalCluster): Promise<EnsembleView> {
  return viewOfMembers(await ensemble.status());
}

export function viewOfMembers(members: readonly LocalClusterMemberStatus[]): EnsembleView {
  const leaders = members.filter(({ mode }) => mode === "leader" || mode === "standalone");
  const voters = members.filter(({ role }) => role === "participant");
  const isMajority = voters.filter(isAsConfigured).length > voters.length / 2;
  return { members, quorum: leaders.length === 1 && isMajority, asConfigured: members.every(isAsConfigured) };
}

/** A voter must be a leader, a follower or standalone. An observer must be observing. */
function isAsConfigured({ role, mode }: LocalClusterMemberStatus): boolean {
  return role === "observer" ? mode === "observer" : ["leader", "follower", "standalone"].includes(mode);
}

export async function showEnsemble({ out }: Run, ensemble: LocalCluster, view: EnsembleView): Promise<void> {
  const { connectString, directory, provider } = ensemble;
  if (out.isJson) return out.result({ connectString, directory, provider, ...view }, () => {});
  const { green, red, yellow } = out.colors;
  const rows = view.members.map((member) => [
    String(member.id),
    member.role,
    (isAsConfigured(member) ? green : member.mode === "stopped" ? yellow : red)(member.mode),
    member.address,
    member.zxid === undefined ? "-" : hex(member.zxid),
  ]);
  await out.table(["ID", "ROLE", "MODE", "ADDRESS", "ZXID"], rows);
  out.line(view.quorum ? green("quorum: yes") : red("quorum: no"));
}
