import { catchNoAuth } from "@quorate/core/internal";
import type { Problem } from "@quorate/inspector/parts";
import type { MisfirePolicy, ScheduledRun, ScheduleSpec } from "@quorate/schedule";
import { type Command, Option } from "commander";
import { addLeaseOptions, type LeaseOptions, runUnderLease } from "../cli/child.ts";
import { type Connected, serverCommand, setConnectedAction } from "../cli/command.ts";
import { CommandError, ExitStatus, UsageError } from "../cli/exit-status.ts";
import { messageOf } from "../cli/output.ts";
import { checkRecipePath } from "../cli/recipe-path.ts";
import { safeLine } from "../cli/safe-text.ts";
import { formatDuration } from "../cli/time.ts";
import { scheduleControls } from "./schedule-controls.ts";

interface Options extends LeaseOptions, MisfirePolicy, Pick<ScheduleSpec, "cron" | "every" | "timeZone"> {}

export function schedule(): Command {
  const command = serverCommand(
    {
      name: "schedule",
      arguments: [
        ["<path>", "the schedule; to show several, their ancestor"],
        ["[command...]", "a command to run, after --; if omitted, shows the schedule"],
      ],
      summary: "Run a scheduled command once across all machines, or show a schedule",
      details:
        "Start the same command line on every machine; each scheduled run executes on one of them. Continues until Ctrl-C, which is forwarded to a running command. The command runs with QUORATE_PATH, QUORATE_FIRE (the scheduled time) and QUORATE_FENCING_TOKEN set. If the lease is lost, for example with the session, it receives SIGTERM, then SIGKILL after --kill-after. A non-zero exit status marks the run as failed, and the schedule continues. Exits with status 125, 126 or 127 if the command cannot be started.",
      examples: [
        ['schedule /schedules/backup --cron "0 3 * * *" --time-zone Europe/Berlin -- ./backup.sh', "every night"],
        ["schedule /schedules/clean-up --every 15m -- ./clean-up.sh", "every 15 minutes"],
        ["schedule /schedules/backup", "show upcoming and recent runs"],
        ["schedule pause /schedules/backup", "skip all runs until 'schedule resume'"],
      ],
    },
    (own) =>
      addLeaseOptions(own)
        .option("--cron <expression>", "cron expression: minute, hour, day, month, weekday")
        .option("--time-zone <name>", "time zone of the cron expression; default UTC")
        .option("--every <interval>", "fixed interval instead of --cron, such as 30s, 15m, 2h or 1d")
        .addOption(
          new Option("--catch-up <which>", "which missed runs to execute")
            .choices(["none", "latest", "all"])
            .default("latest"),
        )
        .addOption(
          new Option("--on-overlap <what>", "what to do if the previous run is still in progress")
            .choices(["wait", "skip"])
            .default("wait"),
        )
        .addOption(
          new Option("--on-interrupted <what>", "what to do if a machine died during a run")
            .choices(["skip", "rerun"])
            .default("skip"),
        ),
  );
  for (const control of scheduleControls()) command.addCommand(control);
  command.usage("[options] <path> [-- command...]\n       quorate schedule pause|resume|trigger [options] <path>");
  return setConnectedAction<[string, string[]], Options>(command, async (run, [path, argv], options) => {
    if (argv.length > 0) return runScheduled(run, path, argv, options);
    if (options.cron === undefined && options.every === undefined) return show(run, path);
    throw new UsageError("no command to run; put it after --");
  });
}

async function runScheduled(run: Connected, path: string, argv: readonly string[], options: Options): Promise<void> {
  const { client, out, signal } = run;
  const { killAfter, cron, timeZone, every, catchUp, onOverlap, onInterrupted, id } = options;
  const { Schedule } = await import("@quorate/schedule");
  const settings = { cron, timeZone, every, catchUp, onOverlap, onInterrupted, id };
  const job = new Schedule(client, path, settings);
  await checkRecipePath(client, path, "schedule", { signal });
  out.note(`${safeLine(path)} is due next at ${job.next()[0]?.toISOString()}`);
  const broken = new AbortController();
  const work = async (scheduled: ScheduledRun): Promise<void> => {
    const at = scheduled.at.toISOString();
    out.note(`starting the run scheduled for ${at}`);
    let status: number | undefined;
    try {
      status = await runUnderLease(run, scheduled, path, argv, killAfter, { env: { QUORATE_FIRE: at } });
      if (status !== 0) throw new CommandError(`the command exited with status ${status}`, status);
    } catch (error) {
      out.warn(`run scheduled for ${at}: ${messageOf(error)}`);
      // Stop if the program or its supervisor cannot be started, because later runs would fail too.
      const isBroken = status === undefined && error instanceof CommandError && cannotRun.has(error.status);
      if (isBroken) broken.abort(error);
      // A command that was stopped with this process was interrupted, whatever its status is.
      signal.throwIfAborted();
      throw error;
    }
  };
  await out.withoutProgress(job.run(work, { signal: AbortSignal.any([signal, broken.signal]) }));
  if (!signal.aborted) broken.signal.throwIfAborted();
}

const cannotRun: ReadonlySet<number> = new Set([ExitStatus.notRun, ExitStatus.notExecutable, ExitStatus.notFound]);

async function show({ client, out, signal }: Connected, path: string): Promise<number | void> {
  const { nextRuns, readSchedule } = await import("@quorate/schedule");
  const stored = await readSchedule(client, path, { signal });
  if (stored === undefined) {
    const { listSchedules } = await import("./listings/schedules.ts");
    return listSchedules({ client, out, signal }, path);
  }
  const { timetable, history, pausedAt, pendingTriggers = [] } = stored;
  const next = timetable === undefined || pausedAt !== undefined ? [] : nextRuns(timetable, upcomingRuns);
  const problems = await stallsOf({ client, signal }, path);
  if (out.isJson) return out.result({ path, timetable, pausedAt, pendingTriggers, next, history, problems }, () => {});
  const { cron, timeZone, every } = timetable ?? {};
  if (timetable !== undefined)
    out.line(cron === undefined ? safeLine(`every ${every}`) : safeLine(`${cron}, ${timeZone}`));
  if (pausedAt !== undefined) out.line(`paused since ${pausedAt.toISOString()}`);
  const upcoming = next.toReversed().map((at) => [at.toISOString(), "upcoming"]);
  const waiting = pendingTriggers.toReversed().map((at) => [at.toISOString(), "waiting (triggered)"]);
  const past = history.map(({ at, outcome, by, startedAt, endedAt, triggered, error = "" }) => {
    const took = startedAt && endedAt ? formatDuration(endedAt.getTime() - startedAt.getTime()) : "";
    return [
      at.toISOString(),
      triggered === true ? `${outcome} (triggered)` : outcome,
      safeLine(by),
      took,
      safeLine(error),
    ];
  });
  const head = ["SCHEDULED", "STATE", "BY", "DURATION", ...(history.some(({ error }) => error) ? ["ERROR"] : [])];
  await out.table(head, [...upcoming, ...waiting, ...past]);
  for (const { message, advice } of problems) out.warn(safeLine(`${message}. ${advice}`));
}

/** The problems that keep the schedule's runs from starting, as `quorate check` reports them. */
async function stallsOf(
  { client, signal }: Pick<Connected, "client" | "signal">,
  path: string,
): Promise<readonly (Omit<Problem, "advice"> & { readonly advice: string })[]> {
  const { adviceText, checkTree } = await import("@quorate/inspector/parts");
  const checked = await catchNoAuth(checkTree(client, path, { signal, confirmMs: 0 }));
  if (checked === "unreadable") return [];
  return checked.problems
    .filter((one) => one.path === path && stallCodes.includes(one.code))
    .map((problem) => ({ ...problem, advice: adviceText(problem.advice, () => ["quorate"]) }));
}

const stallCodes: readonly Problem["code"][] = ["schedule-no-processes", "schedule-overdue"];

/** The number of upcoming runs to show. */
const upcomingRuns = 3;
