import type { CreateModeName, CreateOptions, Session } from "@quorate/core";
import { hex, parentPath, untilAborted } from "@quorate/core/internal";
import { type Command, Option } from "commander";
import { awaitWrite, serverCommand, setConnectedAction } from "../cli/command.ts";
import { enclosingShell } from "../cli/enclosing-shell.ts";
import { CommandError, codeOf, ExitStatus } from "../cli/exit-status.ts";
import { type DataOptions, inputData } from "../cli/input.ts";
import { parseDuration } from "../cli/option-values.ts";
import type { Run } from "../cli/run.ts";
import { safeLine } from "../cli/safe-text.ts";
import { statJson } from "../cli/stat.ts";

interface Options extends DataOptions {
  readonly ephemeral?: true;
  readonly sequential?: true;
  readonly container?: true;
  readonly ttl?: number;
  readonly parents?: true;
  readonly acl?: string;
}

export function create(): Command {
  const command = serverCommand(
    {
      name: "create",
      arguments: [
        ["<path>", ""],
        ["[data]", "text to store; no data if omitted"],
      ],
      summary: "Create a znode",
      details: "Prints the created path. With --ephemeral, keeps running until Ctrl-C, which deletes the znode.",
      examples: [
        ["create /config/app '{}' --parents", "also create missing parents"],
        ["create /queue/job- work --sequential", "prints /queue/job-0000000000"],
        ["create /alive/me --ephemeral", "exists until Ctrl-C"],
        ["create /private --acl creator --auth-file me.auth", "accessible only to these identities"],
      ],
    },
    (own) =>
      own
        .option("-e, --ephemeral", "delete the znode when the session ends")
        .option("-s, --sequential", "append a sequence number to the name")
        .addOption(
          new Option(
            "--container",
            "let the server delete the znode some time after its last child is deleted",
          ).conflicts(["ephemeral", "sequential", "ttl"]),
        )
        .addOption(
          new Option(
            "--ttl <duration>",
            "let the server delete the znode if it is unmodified for this long; requires extendedTypesEnabled",
          )
            .argParser(parseDuration)
            .conflicts("ephemeral"),
        )
        .option("-p, --parents", "create missing parents")
        .option("--acl <acl>", "open, read, creator, or scheme:id:perms,...")
        .option("-f, --file <file>", "read the data from a file; - for stdin"),
  );
  return setConnectedAction<[string, string?], Options>(command, async (run, [path, text], options) => {
    const { client, out, signal } = run;
    const isGiven = text !== undefined || options.file !== undefined;
    const data = isGiven ? await inputData(out, text, options) : null;
    const creating = client.create(path, data, { ...(await createOptions(options)), signal });
    const created = await awaitWrite(creating, "whether it was created").catch((error: unknown) => {
      throw codeOf(error) === "NO_NODE" ? withoutParent(path, error) : error;
    });
    const { session } = client;
    const owner = options.ephemeral === true ? { session: hex(session.id) } : {};
    out.result({ path: created.path, ...owner, stat: statJson(created.stat) }, () => out.line(safeLine(created.path)));
    if (options.ephemeral !== true) return;
    if (enclosingShell.getStore() !== undefined) out.note("kept until the shell exits");
    else await out.withoutProgress(keepUntilInterrupted(run, session));
  });
}

async function createOptions(options: Options): Promise<CreateOptions> {
  const { parents, acl, ttl } = options;
  const { parseAcl } = await import("../cli/acl-text.ts");
  return {
    mode: modeOf(options),
    ...(parents === true ? { parents: true } : {}),
    ...(ttl === undefined ? {} : { ttlMs: ttl }),
    ...(acl === undefined ? {} : { acl: parseAcl(acl) }),
  };
}

function modeOf(flags: Options): CreateModeName {
  if (flags.container === true) return "container";
  const kind = flags.ephemeral === true ? "ephemeral" : "persistent";
  return flags.sequential === true ? `${kind}-sequential` : kind;
}

function withoutParent(path: string, cause: unknown): CommandError {
  const parent = parentPath(path);
  return new CommandError(`parent ${parent} does not exist; use --parents to create it`, ExitStatus.noNode, { cause });
}

/** @throws CommandError if the session ends first, which deletes the znode */
async function keepUntilInterrupted({ out, signal }: Run, session: Session): Promise<void> {
  out.note("kept until Ctrl-C");
  await untilAborted(signal, session.signal);
  if (signal.aborted) return;
  const cause: unknown = session.signal.reason;
  throw new CommandError("the session was lost, so the znode has been deleted", ExitStatus.unreachable, { cause });
}
