import { hex } from "@quorate/core/internal";
import type { LocalCluster, LocalClusterMemberStatus } from "@quorate/testing";
import type { Run } from "../shared/run.ts";

export interface EnsembleView {
  readonly members: readonly LocalClusterMemberStatus[];
  /**
   * Exactly one member leads (or stands alone), and more than half of the voting members serve. A leader without them has not noticed their
   * loss yet.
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

/** A voting member leads or follows; an observer observes. */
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
  await out.table(["ID", "CONFIGURED AS", "IS", "CLIENTS", "ZXID"], rows);
  out.line(view.quorum ? green("quorum: yes") : red("quorum: no"));
}
