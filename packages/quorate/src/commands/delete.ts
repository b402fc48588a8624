import { NoNodeError } from "@quorate/core";
import { catchNoAuth, historyPathOf } from "@quorate/core/internal";
import type { Command } from "commander";
import {
  awaitWrite,
  type Connected,
  optionalRead,
  serverCommand,
  setConnectedAction,
  withProgress,
} from "../cli/command.ts";
import { encodedPathHint } from "../cli/encoded-path.ts";
import { CommandError, codeOf, ExitStatus, UsageError } from "../cli/exit-status.ts";
import { parseVersion } from "../cli/option-values.ts";
import { safeLine } from "../cli/safe-text.ts";

interface Options {
  readonly recursive?: true;
  readonly version?: number;
  readonly ifExists?: true;
}

export function remove(): Command {
  const command = serverCommand(
    {
      name: "delete",
      arguments: [["<path>", ""]],
      summary: "Delete a znode",
      details:
        "With --recursive, fails with status 4 if other clients keep creating znodes in the subtree, or if contenders rejoin a lock or an election in it. For a stuck lock, use 'quorate unlock'.",
      examples: [
        ["delete /config/old", "fails with status 4 if it has children"],
        ["delete /config/old --recursive", "also delete its descendants"],
        ["delete /config/old --version 3", "only if the version is still 3"],
      ],
    },
    (own) =>
      own
        .option("-r, --recursive", "also delete all descendants, deepest first")
        .option("--version <number>", "delete only if the version matches", parseVersion)
        .option("--if-exists", "succeed if the znode does not exist"),
  );
  return setConnectedAction<[string], Options>(command, async (run, [path], options) => {
    const { client, out, signal } = run;
    if (path === "/") throw new UsageError("the root cannot be deleted");
    const { recursive = false, version, ifExists } = options;
    const deleteOptions = { recursive, signal, ...(version === undefined ? {} : { version }) };
    const send = (): Promise<void> => awaitWrite(client.delete(path, deleteOptions), "whether it was deleted");
    let isDeleted = true;
    try {
      await (recursive ? out.progress(`deleting ${path} recursively`, deleteTree(run, path, send)) : send());
    } catch (error) {
      if (!recursive && codeOf(error) === "NOT_EMPTY") throw withChildren(path, error);
      if (ifExists !== true || !(error instanceof NoNodeError)) throw error;
      isDeleted = false;
    }
    const text = isDeleted
      ? `deleted ${safeLine(path)}`
      : `${safeLine(path)} does not exist${await encodedPathHint(run, path)}`;
    out.applied({ path, deleted: isDeleted }, () => out.line(text));
    await warnOfHistory(run, command, path);
  });
}

/** A history lies outside the subtree, and its copies of the value may contain secrets. */
async function warnOfHistory(run: Connected, command: Command, path: string): Promise<void> {
  const history = historyPathOf(path);
  const found = await optionalRead(run, (options) => catchNoAuth(run.client.exists(history, options)));
  if (found === undefined) return;
  // Loaded late, because it imports the inspector.
  const { commandLine } = await import("../cli/command-line.ts");
  const remedy = commandLine(command, ["config", "delete", path]);
  run.out.warn(safeLine(`earlier versions stay readable in the history ${history}; to delete them, run: ${remedy}`));
}

/** A recursive deletion is not atomic, so its error says how far it got. */
async function deleteTree(run: Connected, path: string, send: () => Promise<void>): Promise<void> {
  const count = (): Promise<number | undefined> =>
    optionalRead(run, (options) => run.client.countDescendants(path, options));
  const before = await count();
  try {
    await send();
  } catch (error) {
    if (error instanceof NoNodeError) {
      // The server may delete a container as soon as it is empty.
      if ((before ?? 0) === 0) throw error;
      return;
    }
    const after = await count();
    if (before === undefined || after === undefined)
      throw withProgress(run, error, "some descendants may have been deleted");
    throw after < before ? withProgress(run, error, `${before - after} of ${before} descendants were deleted`) : error;
  }
}

function withChildren(path: string, cause: unknown): CommandError {
  return new CommandError(`${path} has children; use --recursive to delete them too`, ExitStatus.conflict, { cause });
}
