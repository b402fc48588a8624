import { CommandError, ExitStatus } from "../../cli/exit-status.ts";
import { queuePart } from "../../cli/recipe-path.ts";
import { type Connected, findBelow, type ItemOf, type Listing, printTable } from "./listing.ts";

const states = ["ready", "delayed", "claimed", "failed"] as const;

const listing: Listing<"queue"> = {
  kind: "queue",
  plural: "queues",
  head: ["QUEUE", ...states.map((state) => state.toUpperCase())],
  isPart: (name) => queuePart.test(name),
  cells: (item) => states.map((state) => String(statsOf(item)[state])),
  json: (item) => ({ path: item.path, stats: statsOf(item) }),
};

function statsOf(item: ItemOf<"queue">): Readonly<Record<(typeof states)[number], number>> {
  const { ready, delayed, claimed, more = 0, failedCount } = item;
  return { ready, delayed, claimed: claimed.length + more, failed: failedCount };
}

/**
 * Lists the queues below a path. Returns the exit status, or false if the path may be a queue.
 *
 * @throws CommandError if there are none
 */
export async function listQueues(run: Connected, path: string): Promise<number | false> {
  const found = await findBelow(run, path, listing);
  if (found === undefined) return false;
  const { items, incomplete } = found;
  if (items.length === 0 && incomplete === undefined)
    throw new CommandError(`no queues at or below ${path}`, ExitStatus.noNode);
  const totals = states.map((state) => [state, items.reduce((sum, item) => sum + statsOf(item)[state], 0)] as const);
  const queues = items.map((item) => listing.json(item));
  if (!run.out.isJson) await printTable(run, path, listing, found);
  else run.out.result({ path, stats: Object.fromEntries(totals), items: [], failed: [], queues }, () => {});
  return incomplete ?? ExitStatus.ok;
}
