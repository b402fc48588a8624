import type { CreateModeName, CreateOptions, Session } from "@quorate/core";
import { hex } from "@quorate/core/internal";
import { type Command, Option } from "commander";
import type { Run } from "../cli/command.ts";
import { doingConnected, serverCommand } from "../cli/command.ts";
import { enclosingShell } from "../cli/enclosing-shell.ts";
import { CommandError, codeOf, ExitStatus } from "../cli/exit-status.ts";
import { type DataOptions, inputData } from "../cli/input.ts";
import { untilAborted } from "../cli/interrupt.ts";
import { parseDuration } from "../cli/option-values.ts";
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
        ["[data]", "text; default none"],
      ],
      summary: "Create a znode",
      details: "Prints the path as created. An ephemeral znode is kept until Ctrl-C, and goes then.",
      examples: [
        ["create /config/app '{}' --parents", "with the parents it needs"],
        ["create /queue/job- work --sequential", "prints /queue/job-0000000000"],
        ["create /alive/me --ephemeral", "there until Ctrl-C"],
        ["create /private --acl creator --auth-file me.auth", "for nobody else"],
      ],
    },
    (own) =>
      own
        .option("-e, --ephemeral", "gone with this command")
        .option("-s, --sequential", "with a number behind its name")
        .addOption(
          new Option("--container", "deleted by the servers some time after its last child").conflicts([
            "ephemeral",
            "sequential",
            "ttl",
          ]),
        )
        .addOption(
          new Option(
            "--ttl <duration>",
            "deleted by the servers when not written for so long; they need extendedTypesEnabled",
          )
            .argParser(parseDuration)
            .conflicts("ephemeral"),
        )
        .option("-p, --parents", "the parents too, where missing")
        .option("--acl <acl>", "open, read, creator, or scheme:id:perms,...")
        .option("-f, --file <file>", "the data; - for stdin"),
  );
  return doingConnected<[string, string?], Options>(command, async (run, [path, text], options) => {
    const { client, out, signal } = run;
    const isGiven = text !== undefined || options.file !== undefined;
    const data = isGiven ? await inputData(out, text, options) : null;
    const created = await client
      .create(path, data, { ...(await createOptions(options)), signal })
      .catch((error: unknown) => {
        throw codeOf(error) === "NO_NODE" ? withoutParent(path, error) : error;
      });
    const { session } = client;
    const owner = options.ephemeral === true ? { session: hex(session.id) } : {};
    out.result({ path: created.path, ...owner, stat: statJson(created.stat) }, () => out.line(safeLine(created.path)));
    if (options.ephemeral !== true) return;
    if (enclosingShell.getStore() !== undefined) out.note("kept until the shell ends");
    else await out.endless(keepUntilInterrupted(run, session));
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
  const parent = path.slice(0, path.lastIndexOf("/")) || "/";
  return new CommandError(`there is no ${parent}: --parents makes it`, ExitStatus.noNode, { cause });
}

/** @throws CommandError when the session ends first, and the znode with it */
async function keepUntilInterrupted({ out, signal }: Run, session: Session): Promise<void> {
  out.note("kept until Ctrl-C");
  await untilAborted(AbortSignal.any([signal, session.signal]));
  if (signal.aborted) return;
  const cause: unknown = session.signal.reason;
  throw new CommandError("the session was lost, and the znode with it", ExitStatus.unreachable, { cause });
}
