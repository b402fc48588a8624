import { ExitStatus } from "../../cli/exit-status.ts";
import { type Connected, findBelow, type ItemOf, type Listing, printTable, watchBelow } from "./listing.ts";

const listing: Listing<"shards"> = {
  kind: "shards",
  plural: "shard groups",
  head: ["GROUP", "SHARDS", "ASSIGNED", "MEMBERS"],
  isPart: (name) => /^(members|\d{1,4})$/.test(name),
  cells: (item) => Object.values(countsOf(item)).map((count) => (count === null ? "" : String(count))),
  json: (item) => ({ path: item.path, ...countsOf(item) }),
};

function countsOf({ count, owners, members, more = 0 }: ItemOf<"shards">): Readonly<Record<string, number | null>> {
  // Only the members know the number of shards.
  return { count: count === 0 ? null : count, assigned: Object.keys(owners).length, members: members.length + more };
}

/** Lists or watches the shard groups below a path. Returns the exit status, or false if the path may be a group. */
export async function listShardGroups(run: Connected, path: string, watch: boolean): Promise<number | void | false> {
  const found = await findBelow(run, path, listing);
  if (found === undefined) return false;
  const { items, incomplete } = found;
  if (watch) return items.length > 0 && run.out.withoutProgress(() => watchBelow(run, path, listing));
  const groups = items.map((item) => listing.json(item));
  if (run.out.isJson) run.out.result({ path, count: null, owners: [], free: [], groups }, () => {});
  else await printTable(run, path, listing, found);
  return incomplete ?? (items.some(({ owners }) => Object.keys(owners).length > 0) ? ExitStatus.ok : ExitStatus.no);
}
