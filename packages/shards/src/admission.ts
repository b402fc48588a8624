import type { Introduction, Member, Plan } from "./plan.ts";

/** A member's znode, as the planner last read it. */
export interface Candidate extends Introduction, Member {
  readonly czxid: bigint;
  readonly mzxid: bigint;
  readonly session: bigint;
}

export interface Admission {
  /** The members that get shards, the oldest first. */
  readonly admitted: readonly Candidate[];
  readonly probes: Plan["probes"];
}

/**
 * Selects the members that count. The znode of a dead process stays until its session expires, so a crash loop leaves many, and must get one share.
 *
 * Of the members with one explicit id, only the newest counts. Default ids differ with each start, and do not tell a dead process from its healthy
 * neighbour. A member with a default id therefore counts once every older member of its host is gone, or has written its znode since this one
 * joined. A probe in the plan asks for that write.
 *
 * @param candidates the oldest first
 */
export function admit(candidates: readonly Candidate[], before: Plan | undefined): Admission {
  const staying = candidates.filter(({ isLeaving }) => !isLeaving);
  const newestById = new Map(staying.filter(({ host }) => host === undefined).map((member) => [member.id, member]));
  /** For each host: the last write of the member that has been silent for longest, and the newest member that waits. */
  const hosts = new Map<string, { silentSince: bigint; waiting?: bigint }>();
  const admitted = staying.filter((member) => {
    if (member.host === undefined) return newestById.get(member.id) === member;
    const host = hosts.get(member.host) ?? { silentSince: member.mzxid };
    hosts.set(member.host, host);
    const isAdmitted = host.silentSince >= member.czxid || before?.shards.has(member.key) === true;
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
