import type { Member, MemberInfo, Plan } from "./plan.ts";

/** A member's znode, as the planner last read it. */
export interface Candidate extends MemberInfo, Member {
  readonly czxid: bigint;
  readonly mzxid: bigint;
  readonly session: bigint;
}

export interface Admission {
  /** The members that get shards, oldest first. */
  readonly admitted: readonly Candidate[];
  readonly probes: Plan["probes"];
}

/**
 * Selects the members that get shards. The znode of a dead process stays until its session expires, so a crash loop
 * leaves many znodes, which together must get only one share.
 *
 * Among members with the same explicit id, only the newest is admitted. Default ids change with each start, so they
 * cannot distinguish a dead process from a healthy one on the same host. A member with a default id is therefore
 * admitted once every older member on its host is gone, or has written its znode since this member joined. A probe in
 * the plan requests that write.
 *
 * @param candidates oldest first
 */
export function admit(candidates: readonly Candidate[], previous: Plan | undefined): Admission {
  const staying = candidates.filter(({ isLeaving }) => !isLeaving);
  const newestById = new Map(staying.filter(({ host }) => host === undefined).map((member) => [member.id, member]));
  /** For each host: the last write of the member that has been silent the longest, and the newest waiting member. */
  const hosts = new Map<string, { silentSince: bigint; waiting?: bigint }>();
  const admitted = staying.filter((member) => {
    if (member.host === undefined) return newestById.get(member.id) === member;
    const host = hosts.get(member.host) ?? { silentSince: member.mzxid };
    hosts.set(member.host, host);
    const isAdmitted = host.silentSince >= member.czxid || previous?.shards.has(member.key) === true;
    if (!isAdmitted) host.waiting = member.czxid;
    if (member.mzxid < host.silentSince) host.silentSince = member.mzxid;
    return isAdmitted;
  });
  const probes = staying.flatMap(({ host, key, mzxid }): [string, string][] => {
    const waiting = host === undefined ? undefined : hosts.get(host)?.waiting;
    return waiting !== undefined && mzxid < waiting ? [[key, String(waiting)]] : [];
  });
  return { admitted, probes: new Map(probes) };
}
