import { NoNodeError } from "@quorate/core";
import { joinPath, recognizeContender } from "@quorate/core/internal";
import type { Command } from "commander";
import { awaitWrite, type CommandText, optionalRead, serverCommand, setConnectedAction } from "../cli/command.ts";
import { CommandError, ExitStatus } from "../cli/exit-status.ts";
import { safeLine } from "../cli/safe-text.ts";

/** The subcommands `pause`, `resume` and `trigger`. */
export function scheduleControls(): readonly Command[] {
  return [pause(), resume(), trigger()];
}

function pause(): Command {
  const command = controlCommand({
    name: "pause",
    summary: "Skip a schedule's runs until it is resumed",
    details: "Applies to all machines and survives restarts. A run in progress continues.",
    examples: [["schedule pause /schedules/backup", "before maintenance"]],
  });
  return setConnectedAction<[string]>(command, async ({ client, out, signal }, [path]) => {
    const { pauseSchedule } = await import("@quorate/schedule");
    await applied(pauseSchedule(client, path, { signal }), path, "paused");
    out.applied({ path, paused: true }, () => out.line(`${safeLine(path)} is paused`));
  });
}

function resume(): Command {
  const command = controlCommand({
    name: "resume",
    summary: "End the pause of a schedule",
    details: "Runs that became due during the pause stay skipped.",
    examples: [["schedule resume /schedules/backup", "after maintenance"]],
  });
  return setConnectedAction<[string]>(command, async ({ client, out, signal }, [path]) => {
    const { resumeSchedule } = await import("@quorate/schedule");
    await applied(resumeSchedule(client, path, { signal }), path, "resumed");
    out.applied({ path, paused: false }, () => out.line(`${safeLine(path)} is resumed`));
  });
}

function trigger(): Command {
  const command = controlCommand({
    name: "trigger",
    summary: "Request one extra run of a schedule",
    details:
      "Exits when the request is stored. One of the schedule's machines starts the run, even during a pause; if none is running, the request waits for one. Exits with status 9 if the response was lost and the outcome is unknown.",
    examples: [["schedule trigger /schedules/backup", "make a backup now"]],
  });
  return setConnectedAction<[string]>(command, async ({ client, out, signal }, [path]) => {
    const { triggerSchedule } = await import("@quorate/schedule");
    const at = await applied(triggerSchedule(client, path, { signal }), path, "triggered");
    out.applied({ path, at }, () => out.line(`triggered a run of ${safeLine(path)} at ${at.toISOString()}`));
    const names = await optionalRead({ signal }, (options) => client.children(path, options));
    if (names?.some((name) => recognizeContender(joinPath(path, name))?.kind === "schedule") === false) {
      out.warn("no process is running this schedule; the run waits for one");
    }
  });
}

function controlCommand(text: Omit<CommandText, "arguments">): Command {
  return serverCommand({ ...text, arguments: [["<path>", "the schedule"]] });
}

/** @throws CommandError if the path has no schedule, or if the outcome is unknown */
async function applied<T>(change: Promise<T>, path: string, done: string): Promise<T> {
  try {
    return await awaitWrite(change, `whether it was ${done}`);
  } catch (cause) {
    if (!(cause instanceof NoNodeError)) throw cause;
    throw new CommandError(`no schedule at ${safeLine(path)}`, ExitStatus.noNode, { cause });
  }
}
