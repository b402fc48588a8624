import { type Client, NoNodeError, type Stat } from "@quorate/core";
import { hex } from "@quorate/core/internal";
import { ErrorCode } from "@quorate/protocol";
import { isoTime } from "./time.ts";

export type NodeKind = "persistent" | "ephemeral";

/** The server reports container and TTL znodes as persistent (DataNode.copyStat). */
export function kindOf({ ephemeralOwner }: Stat): NodeKind {
  return ephemeralOwner === 0n ? "persistent" : "ephemeral";
}

/** Formats zxids as decimal strings, like fencing tokens, and session ids in hexadecimal, as in the server's logs. */
export function statJson(stat: Stat): Record<string, unknown> {
  const kind = kindOf(stat);
  return {
    kind,
    czxid: stat.czxid,
    mzxid: stat.mzxid,
    pzxid: stat.pzxid,
    created: isoTime(Number(stat.ctime)),
    modified: isoTime(Number(stat.mtime)),
    version: stat.version,
    childrenVersion: stat.cversion,
    aclVersion: stat.aversion,
    ...(kind === "ephemeral" ? { session: hex(stat.ephemeralOwner) } : {}),
    dataLength: stat.dataLength,
    children: stat.numChildren,
  };
}

export function statRows(stat: Stat): readonly (readonly [string, string])[] {
  const kind = kindOf(stat);
  return [
    ["kind", kind === "ephemeral" ? `ephemeral, session ${hex(stat.ephemeralOwner)}` : kind],
    ["created", `${isoTime(Number(stat.ctime))}  zxid ${hex(stat.czxid)}`],
    ["modified", `${isoTime(Number(stat.mtime))}  zxid ${hex(stat.mzxid)}`],
    ["children changed", `zxid ${hex(stat.pzxid)}`],
    ["version", `data ${stat.version}, children ${stat.cversion}, acl ${stat.aversion}`],
    ["data", `${stat.dataLength} bytes`],
    ["children", String(stat.numChildren)],
  ];
}

/** Returns the stat of a znode that must exist. @throws NoNodeError */
export async function requireStat(client: Client, path: string, signal: AbortSignal): Promise<Stat> {
  const stat = await client.exists(path, { signal });
  if (stat === undefined) throw new NoNodeError(ErrorCode.NO_NODE, { op: "stat", path });
  return stat;
}
