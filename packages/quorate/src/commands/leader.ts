import { joinPath, jsonData } from "@quorate/core/internal";
import type { LeaderLatch } from "@quorate/leader";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../cli/command.ts";
import { previewData } from "../cli/data-text.ts";
import { ExitStatus } from "../cli/exit-status.ts";
import { reportIncomplete } from "../cli/incomplete.ts";
import type { Run } from "../cli/run.ts";
import { safeLine } from "../cli/safe-text.ts";
import { isoTime, timeOfDay, wallClockMs } from "../cli/time.ts";
import { existsJson, noteIdlePath } from "./listings/idle-path.ts";
import type { Connected } from "./listings/listing.ts";

interface Options {
  readonly watch?: true;
}

export function leader(): Command {
  const command = serverCommand(
    {
      name: "leader",
      arguments: [["<path>", "an election, or an ancestor of elections"]],
      summary: "Show the leader and the other candidates of an election",
      details:
        "For an ancestor of elections, shows one row for each. Exits with status 1 if there is no leader, or with 5 if a znode is unreadable. For a missing path, --json prints exists: false. Also works with Apache Curator's LeaderLatch.",
      examples: [
        ["leader /leaders/scheduler", "list the leader and its successors"],
        ["leader /leaders", "one row per election"],
        ["leader /leaders/scheduler --watch", "print each change until Ctrl-C"],
      ],
    },
    (own) => own.option("-w, --watch", "watch for leader changes until Ctrl-C"),
  );
  return setConnectedAction<[string], Options>(command, async (run, [path], options) => {
    const { listElections } = await import("./listings/elections.ts");
    const listed = await listElections(run, path, options.watch === true);
    if (listed !== false) return listed;
    const { LeaderLatch } = await import("@quorate/leader");
    const latch = new LeaderLatch(run.client, path);
    return options.watch === true ? run.out.withoutProgress(watchLeader(run, latch)) : show(run, latch);
  });
}

async function show(run: Connected, latch: LeaderLatch): Promise<number> {
  const { out, signal } = run;
  const [leading, participants] = [await latch.leader({ signal }), await latch.participants({ signal })];
  const status = leading === undefined ? ExitStatus.no : ExitStatus.ok;
  const idle = leading === undefined ? await noteIdlePath(run, latch.path, "elections") : undefined;
  if (out.isJson) {
    const json = leading && { id: leading.id, fencingToken: leading.fencingToken, ...jsonData(leading.data) };
    out.result({ path: latch.path, ...existsJson(idle), leader: json ?? null, participants }, () => {});
  } else if (leading === undefined) {
    out.line("no leader");
  } else {
    const rows = participants.map(({ id, fencingToken, isLeader, priority }) => [
      isLeader ? "leads" : "stands by",
      safeLine(id),
      fencingToken.toString(),
      priority === 0 ? "" : String(priority),
    ]);
    await out.table(["STATE", "ID", "FENCING TOKEN", "PRIORITY"], rows);
    if (leading.data !== null) out.line(`proclaimed: ${previewData(leading.data)}`);
  }
  // The id of an unreadable participant is its znode's name.
  const unreadable = participants.filter((one) => one.unreadable === true).map(({ id }) => joinPath(latch.path, id));
  return reportIncomplete(out, { unreadable }) ?? status;
}

async function watchLeader({ out, signal }: Run, latch: LeaderLatch): Promise<void> {
  for await (const leading of latch.observe({ signal })) {
    const now = wallClockMs();
    const who =
      leading === undefined ? "no leader" : `${safeLine(leading.id)} leads, fencing token ${leading.fencingToken}`;
    const json = leading && { id: leading.id, fencingToken: leading.fencingToken, ...jsonData(leading.data) };
    out.event({ time: isoTime(now), leader: json ?? null }, `${out.colors.dim(timeOfDay(now))}  ${who}`);
  }
}
