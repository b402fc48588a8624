import { catchNoAuth, joinPath } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import type { Ownership } from "@quorate/shards";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../cli/command.ts";
import { ExitStatus } from "../cli/exit-status.ts";
import { noneFound, reportIncomplete, type Unread } from "../cli/incomplete.ts";
import type { Run } from "../cli/run.ts";
import { safeLine } from "../cli/safe-text.ts";
import { isoTime, timeOfDay, wallClockMs } from "../cli/time.ts";
import { existsJson, noteIdlePath } from "./listings/idle-path.ts";
import type { Connected } from "./listings/listing.ts";

interface Options {
  readonly watch?: true;
}

export function shards(): Command {
  const command = serverCommand(
    {
      name: "shards",
      arguments: [["<path>", "a shard group, or an ancestor of groups"]],
      summary: "Show the owner of each shard",
      details:
        "Ownership is read from the members' leases. For an ancestor of groups, shows one row for each. Exits with status 1 if no shard has an owner, or with 5 if a directory is unreadable. For a missing path, --json prints exists: false.",
      examples: [
        ["shards /shards/orders", "list each member's shards, and unassigned shards"],
        ["shards /shards", "one row per group"],
        ["shards /shards/orders --watch", "print each change until Ctrl-C"],
      ],
    },
    (own) => own.option("-w, --watch", "watch ownership changes until Ctrl-C"),
  );
  return setConnectedAction<[string], Options>(command, async (run, [path], { watch }) => {
    const { listShardGroups } = await import("./listings/shard-groups.ts");
    const listed = await listShardGroups(run, path, watch === true);
    if (listed !== false) return listed;
    const { watchOwnership } = await import("@quorate/shards");
    const { client, out, signal } = run;
    if (watch !== true) return await show(run, path);
    out.note(`watching the shards of ${safeLine(path)}; press Ctrl-C to stop`);
    return await out.withoutProgress(printOwnershipChanges(run, watchOwnership(client, path, { signal })));
  });
}

/** The owners that are readable. The count is omitted if a znode is not, so that no shard looks unassigned. */
async function readOwners({ client, signal }: Connected, path: string): Promise<Ownership & Unread> {
  const { readOwnership } = await import("@quorate/shards");
  const read = await catchNoAuth(readOwnership(client, path, { signal }));
  if (read !== "unreadable") {
    // The count is also undefined if the directory of the members is unreadable.
    const members = joinPath(path, "members");
    const isDenied =
      read.count === undefined && (await ignoreNoNode(catchNoAuth(client.get(members, { signal })))) === "unreadable";
    return { ...read, unreadable: isDenied ? [members] : [] };
  }
  const { scanItems } = await import("@quorate/inspector/parts");
  const scan = await ignoreNoNode(scanItems(client, path, { signal }));
  const group = scan?.items.filter((item) => item.kind === "shards").find((item) => item.path === path);
  const owners = Object.entries(group?.owners ?? {}).map(([shard, { id, path: at, unreadable }]) => {
    const fencingToken = unreadable === true ? undefined : scan?.tree.get(at)?.stat.czxid;
    return { shard: Number(shard), id, fencingToken: fencingToken ?? -1n };
  });
  return { count: undefined, owners, unreadable: scan?.unreadable ?? [] };
}

async function show(run: Connected, path: string): Promise<number> {
  const { out } = run;
  const ownership = await readOwners(run, path);
  const incomplete = reportIncomplete(out, ownership);
  const { count, owners } = ownership;
  const shares = sharesIn(ownership);
  const free = shares.get(unassigned) ?? [];
  shares.delete(unassigned);
  const idle = owners.length === 0 ? await noteIdlePath(run, path, "shard groups") : undefined;
  if (out.isJson) {
    out.result({ path, ...existsJson(idle), count: count ?? null, owners, free }, () => {});
  } else if (owners.length === 0) {
    out.line(noneFound("no shards are assigned", incomplete));
  } else {
    const rows = [...shares].map(([id, own]) => [safeLine(id as string), String(own.length), inRanges(own)]);
    await out.table(["MEMBER", "COUNT", "SHARDS"], rows);
    if (free.length > 0) out.line(`unassigned: ${inRanges(free)}`);
  }
  return incomplete ?? (owners.length === 0 ? ExitStatus.no : ExitStatus.ok);
}

/** Prints a line for each member whose shards have changed. */
async function printOwnershipChanges({ out }: Run, ownerships: AsyncIterable<Ownership>): Promise<void> {
  let before: ReadonlyMap<string | undefined, readonly number[]> = new Map();
  for await (const ownership of ownerships) {
    const shares = sharesIn(ownership);
    const time = wallClockMs();
    for (const id of new Set([...before.keys(), ...shares.keys()])) {
      const own = shares.get(id) ?? [];
      if (inRanges(own) === inRanges(before.get(id) ?? [])) continue;
      const text = describeShare(id, own);
      out.event({ time: isoTime(time), id: id ?? null, shards: own }, `${out.colors.dim(timeOfDay(time))}  ${text}`);
    }
    before = shares;
  }
}

function describeShare(id: string | undefined, own: readonly number[]): string {
  if (id === undefined) return own.length === 0 ? "all shards are assigned" : `unassigned: ${inRanges(own)}`;
  return `${safeLine(id)} has ${own.length === 0 ? "no shards" : inRanges(own)}`;
}

const unassigned = undefined;

/** Groups shards by owner. Unassigned shards are under `undefined`. */
function sharesIn({ count = 0, owners }: Ownership): Map<string | undefined, number[]> {
  const ids = new Map(owners.map(({ shard, id }) => [shard, id]));
  const all = new Set([...ids.keys(), ...Array.from({ length: count }, (_, shard) => shard)]);
  const shares = new Map<string | undefined, number[]>();
  for (const shard of [...all].sort((a, b) => a - b)) {
    const id = ids.get(shard);
    shares.set(id, [...(shares.get(id) ?? []), shard]);
  }
  return shares;
}

/** Formats shards as ranges, such as `0-3, 7`. */
function inRanges(ids: readonly number[]): string {
  const ranges: [number, number][] = [];
  for (const shard of ids) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === shard - 1) last[1] = shard;
    else ranges.push([shard, shard]);
  }
  return ranges.map(([from, to]) => (from === to ? String(from) : `${from}-${to}`)).join(", ");
}
