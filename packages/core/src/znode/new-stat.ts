import { CreateMode, type Operation, type Stat } from "@quorate/protocol";

const ephemeral: ReadonlySet<number> = new Set([CreateMode.ephemeral, CreateMode.ephemeralSequential]);

/** Builds the stat of a new znode when the server returns only the zxid of its creation. */
export function newStat(
  { data, flags }: Pick<Operation<"create2">, "data" | "flags">,
  { zxid, time, sessionId }: { readonly zxid: bigint; readonly time: bigint; readonly sessionId: bigint },
): Stat {
  return {
    czxid: zxid,
    mzxid: zxid,
    ctime: time,
    mtime: time,
    version: 0,
    cversion: 0,
    aversion: 0,
    ephemeralOwner: ephemeral.has(flags) ? sessionId : 0n,
    dataLength: data?.length ?? 0,
    numChildren: 0,
    pzxid: zxid,
  };
}
