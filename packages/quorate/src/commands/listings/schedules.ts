import { encodedPathHint } from "../../cli/encoded-path.ts";
import { CommandError, ExitStatus } from "../../cli/exit-status.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { isoTime } from "../../cli/time.ts";
import { type Connected, findBelow, type ItemOf, type Listing, printTable } from "./listing.ts";

const listing: Listing<"schedule"> = {
  kind: "schedule",
  plural: "schedules",
  head: ["SCHEDULE", "WHEN", "NEXT", "LAST", "PROCESSES"],
  // The caller has already read the path as a schedule.
  isPart: () => false,
  cells: (item) => {
    const { when, paused, next, last, processes } = summaryOf(item);
    const lastRun = last === null ? "" : `${last.at} ${safeLine(last.outcome)}`;
    return [safeLine(when), paused ? "paused" : (next ?? ""), lastRun, String(processes)];
  },
  json: summaryOf,
};

function summaryOf({ path, timetable, pausedMs, nextMs, past, participants, more = 0 }: ItemOf<"schedule">) {
  const [[next], [last]] = [nextMs, past];
  return {
    path,
    when: timetable,
    paused: pausedMs !== undefined,
    next: next === undefined ? null : isoTime(next),
    last: last === undefined ? null : { at: isoTime(last.atMs), outcome: last.outcome },
    processes: participants.length + more,
  };
}

/**
 * Lists the schedules below a path that is not a schedule. Returns the exit status.
 *
 * @throws CommandError if there are none
 */
export async function listSchedules(run: Connected, path: string): Promise<number> {
  const found = (await findBelow(run, path, listing)) ?? { items: [], incomplete: undefined };
  const { items, incomplete } = found;
  if (items.length === 0 && incomplete === undefined)
    throw new CommandError(`no schedule at ${path} or below it${await encodedPathHint(run, path)}`, ExitStatus.noNode);
  if (run.out.isJson) run.out.result({ path, schedules: items.map(summaryOf) }, () => {});
  else await printTable(run, path, listing, found);
  return incomplete ?? ExitStatus.ok;
}
