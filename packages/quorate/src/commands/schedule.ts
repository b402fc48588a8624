import type { Client } from "@quorate/core";
import type { MisfirePolicy, ScheduledRun, ScheduleSpec } from "@quorate/schedule";
import { type Command, Option } from "commander";
import { addHoldingOptions, type HoldingOptions, runHolding } from "../cli/child.ts";
import type { Run } from "../cli/command.ts";
import { doingConnected, serverCommand } from "../cli/command.ts";
import { CommandError, ExitStatus, UsageError } from "../cli/exit-status.ts";
import { messageOf } from "../cli/output.ts";
import { safeLine } from "../cli/safe-text.ts";
import { shownDuration } from "../cli/time.ts";

interface Options extends HoldingOptions, MisfirePolicy, Pick<ScheduleSpec, "cron" | "every" | "timeZone"> {}

type Connected = Run & { readonly client: Client };

export function schedule(): Command {
  const command = serverCommand(
    {
      name: "schedule",
      arguments: [
        ["<path>", "the schedule"],
        ["[command...]", "after --; without it the schedule is shown"],
      ],
      summary: "Run a command on time, once across all machines; show a schedule",
      details:
        "Run the same line on every machine: each fire runs on one of them, until Ctrl-C, which is passed on to a command that runs. The command finds QUORATE_PATH, QUORATE_FIRE (the scheduled time) and QUORATE_FENCING_TOKEN in its environment. If the fire is lost, as with the session, it gets SIGTERM, and SIGKILL after --kill-after. A command that ends with anything but 0 has failed, and the next fire comes as ever.",
      examples: [
        ['schedule /schedules/backup --cron "0 3 * * *" --time-zone Europe/Berlin -- ./backup.sh', "every night"],
        ["schedule /schedules/clean-up --every 15m -- ./clean-up.sh", "every quarter of an hour"],
        ["schedule /schedules/backup", "the next fires, and what became of the last ones"],
      ],
    },
    (own) =>
      addHoldingOptions(own)
        .option("--cron <expression>", "when: minute, hour, day, month and weekday")
        .option("--time-zone <name>", "of the cron expression; default UTC")
        .option("--every <interval>", "when, in place of --cron: 30s, 15m, 2h, 1d")
        .addOption(
          new Option("--catch-up <which>", "fires that nobody was there for")
            .choices(["none", "latest", "all"])
            .default("latest"),
        )
        .addOption(
          new Option("--on-overlap <what>", "fires that come while the last one runs")
            .choices(["wait", "skip"])
            .default("wait"),
        )
        .addOption(
          new Option("--on-interrupted <what>", "a fire whose machine died in the middle")
            .choices(["skip", "rerun"])
            .default("skip"),
        ),
  );
  return doingConnected<[string, string[]], Options>(command, async (run, [path, line], options) => {
    if (line.length > 0) return runOnTime(run, path, line, options);
    if (options.cron === undefined && options.every === undefined) return show(run, path);
    throw new UsageError("there is no command to run: it stands after --");
  });
}

async function runOnTime(run: Connected, path: string, line: readonly string[], options: Options): Promise<void> {
  const { client, out, signal } = run;
  const { killAfter, cron, timeZone, every, catchUp, onOverlap, onInterrupted, id } = options;
  const { Schedule } = await import("@quorate/schedule");
  const terms = { cron, timeZone, every, catchUp, onOverlap, onInterrupted, id };
  const job = new Schedule(client, path, terms);
  out.note(`${safeLine(path)} is due next at ${job.next()[0]?.toISOString()}`);
  const broken = new AbortController();
  const work = async (fire: ScheduledRun): Promise<void> => {
    const at = fire.at.toISOString();
    out.note(`running the fire of ${at}`);
    try {
      const status = await runHolding(run, fire, path, line, killAfter, { env: { QUORATE_FIRE: at } });
      if (status !== 0) throw new CommandError(`the command ended with ${status}`, status);
    } catch (error) {
      out.warn(`fire of ${at}: ${messageOf(error)}`);
      // The system would not find the program next time either.
      const isBroken = error instanceof CommandError && error.cause !== undefined && cannotRun.has(error.status);
      if (isBroken) broken.abort(error);
      throw error;
    }
  };
  await out.endless(job.run(work, { signal: AbortSignal.any([signal, broken.signal]) }));
  if (!signal.aborted) broken.signal.throwIfAborted();
}

const cannotRun: ReadonlySet<number> = new Set([ExitStatus.notExecutable, ExitStatus.notFound]);

async function show({ client, out, signal }: Connected, path: string): Promise<number | void> {
  const { nextRuns, readSchedule } = await import("@quorate/schedule");
  const stored = await readSchedule(client, path, { signal });
  if (stored === undefined) throw new CommandError(`there is no schedule at ${safeLine(path)}`, ExitStatus.noNode);
  const { timetable, history } = stored;
  const next = timetable === undefined ? [] : nextRuns(timetable, shownFires);
  if (out.isJson) return out.result({ path, timetable, next, history }, () => {});
  const { cron, timeZone, every } = timetable ?? {};
  if (timetable !== undefined) out.line(cron === undefined ? `every ${every}` : `${safeLine(cron)}, ${timeZone}`);
  const comes = next.toReversed().map((at) => [at.toISOString(), "comes"]);
  const was = history.map(({ at, outcome, by, startedAt, endedAt }) => {
    const took = startedAt && endedAt ? shownDuration(endedAt.getTime() - startedAt.getTime()) : "";
    return [at.toISOString(), outcome, safeLine(by), took];
  });
  await out.table(["FIRE", "WHAT", "WHO", "TOOK"], [...comes, ...was]);
}

/** Number of coming fires in the table. */
const shownFires = 3;
