import { NoNodeError } from "@quorate/core";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../cli/command.ts";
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
  return setConnectedAction<[string], Options>(command, async ({ client, out, signal }, [path], options) => {
    if (path === "/") throw new UsageError("the root cannot be deleted");
    const { recursive = false, version, ifExists } = options;
    let isDeleted = true;
    try {
      const deleting = client.delete(path, { recursive, signal, ...(version === undefined ? {} : { version }) });
      await (recursive ? out.progress(`deleting ${path} recursively`, deleting) : deleting);
    } catch (error) {
      if (!recursive && codeOf(error) === "NOT_EMPTY") throw withChildren(path, error);
      if (ifExists !== true || !(error instanceof NoNodeError)) throw error;
      isDeleted = false;
    }
    const text = isDeleted ? `deleted ${safeLine(path)}` : `${safeLine(path)} does not exist`;
    out.result({ path, deleted: isDeleted }, () => out.line(text));
  });
}

function withChildren(path: string, cause: unknown): CommandError {
  return new CommandError(`${path} has children; use --recursive to delete them too`, ExitStatus.conflict, { cause });
}
