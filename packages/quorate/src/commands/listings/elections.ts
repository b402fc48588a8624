import { sortContenders } from "@quorate/core/recipe";
import { ExitStatus } from "../../cli/exit-status.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { type Connected, findBelow, type ItemOf, type Listing, printTable, watchBelow } from "./listing.ts";

const listing: Listing<"leader"> = {
  kind: "leader",
  plural: "elections",
  head: ["ELECTION", "LEADER", "STANDING BY"],
  isPart: (name) => sortContenders([name], "latch-").length > 0,
  cells: (item) => [item.leader === undefined ? "(none)" : safeLine(item.leader.id), String(standbyCount(item))],
  json: (item) => ({
    path: item.path,
    leader: item.leader === undefined ? null : { id: item.leader.id, session: item.leader.session },
    standby: standbyCount(item),
  }),
};

function standbyCount({ standby, more = 0 }: ItemOf<"leader">): number {
  return standby.length + more;
}

/** Lists or watches the elections below a path. Returns the exit status, or false if the path may be an election. */
export async function listElections(run: Connected, path: string, watch: boolean): Promise<number | void | false> {
  const found = await findBelow(run, path, listing);
  if (found === undefined) return false;
  const { items, incomplete } = found;
  if (watch) return items.length > 0 && run.out.withoutProgress(() => watchBelow(run, path, listing));
  const elections = items.map((item) => listing.json(item));
  if (run.out.isJson) run.out.result({ path, leader: null, participants: [], elections }, () => {});
  else await printTable(run, path, listing, found);
  return incomplete ?? (items.some(({ leader }) => leader !== undefined) ? ExitStatus.ok : ExitStatus.no);
}
