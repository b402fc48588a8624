import { dirname } from "node:path";
import type { Client } from "@quorate/core";
import { eventually } from "../../support/eventually.ts";
import type { Servers } from "../../support/servers/servers.ts";

/**
 * The live sessions according to the leader, which is the only server that expires them. Asks twice, because the leader
 * lists sessions by expiry time without locking them, and can miss one whose expiry is extended during the listing.
 */
export async function liveSessions(ensemble: Servers): Promise<ReadonlySet<bigint>> {
  return new Set([...(await listedSessions(ensemble)), ...(await listedSessions(ensemble))]);
}

/** Retries until a leader responds, because another fault may kill or depose it right after it was found. */
function listedSessions(ensemble: Servers): Promise<readonly bigint[]> {
  return eventually(async () => {
    const leader = await ensemble.leader();
    if (leader === undefined) return undefined;
    const [sessions = ""] = (await ensemble.fourLetter(leader.id, "dump")).split("ephemeral nodes dump:");
    if (!sessions.includes("Session Sets")) return undefined;
    return [...sessions.matchAll(/^\s+(0x[0-9a-f]+)/gm)].map(([, id]) => BigInt(id as string));
  });
}

export async function isLive(ensemble: Servers, sessionId: bigint): Promise<boolean> {
  return (await liveSessions(ensemble)).has(BigInt.asUintN(64, sessionId));
}

/** The members that report a connection of this session. Unresponsive members are omitted. */
export async function membersServing(ensemble: Servers, sessionId: bigint): Promise<readonly number[]> {
  const sid = `sid=0x${BigInt.asUintN(64, sessionId).toString(16)},`;
  const serving: number[] = [];
  for (const { id, mode } of await ensemble.status()) {
    if (mode === "stopped" || mode === "unreachable") continue;
    if ((await ensemble.fourLetter(id, "cons")).includes(sid)) serving.push(id);
  }
  return serving;
}

/** The one member that serves the session, once there is exactly one. */
export function memberOf(ensemble: Servers, client: Client): Promise<number> {
  return eventually(async () => {
    const [id, ...others] = await membersServing(ensemble, client.session.id);
    return others.length === 0 ? id : undefined;
  });
}

export async function idOf(ensemble: Servers, mode: "leader" | "follower"): Promise<number> {
  return eventually(async () => (await ensemble.status()).find((member) => member.mode === mode)?.id);
}

/**
 * Resolves once all members have the same zxid, so that a reconnecting client gets no events for old changes from any
 * of them.
 */
export async function allCaughtUp(ensemble: Servers): Promise<void> {
  await eventually(async () => new Set((await ensemble.status()).map(({ zxid }) => zxid)).size === 1);
}

/** The paths and data of the subtree at `path` on the observer's member, after a quorum sync. */
export async function treeAt(observer: Client, path: string): Promise<ReadonlyMap<string, string>> {
  await observer.sync(path, { quorum: true });
  const tree = new Map<string, string>();
  const visit = async (at: string): Promise<void> => {
    const { data } = await observer.get(at);
    tree.set(at, data === null ? "" : Buffer.from(data).toString());
    for (const name of await observer.children(at)) await visit(`${at}/${name}`);
  };
  await visit(path);
  return tree;
}

/** A directory of a member's zoo.cfg. The server reports it with `version-2` appended. */
export async function directoryOf(ensemble: Servers, id: number, key: "dataDir" | "dataLogDir"): Promise<string> {
  const reported = new RegExp(`^${key}=(.+)$`, "m").exec(await ensemble.fourLetter(id, "conf"))?.[1];
  if (reported === undefined) throw new Error(`the conf of member ${id} has no ${key}`);
  return dirname(reported);
}
