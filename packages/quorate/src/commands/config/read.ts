import type { KeptVersion } from "@quorate/config";
import { LimitError } from "@quorate/core/internal";
import type { Command } from "commander";
import { doingConnected, serverCommand } from "../../cli/command.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { existing } from "../../cli/stat.ts";
import { timeOfDay } from "../../cli/time.ts";
import {
  addConfigOptions,
  assertParses,
  type ConfigOptions,
  openConfig,
  show,
  type TextFormat,
  versionJson,
} from "./store.ts";

export function getConfig(): Command {
  const command = serverCommand(
    {
      name: "get",
      arguments: [["<path>", ""]],
      summary: "Print a configuration",
      details: "Status 3 if there is none, 8 if it does not parse.",
      examples: [
        ["config get /config/app", "as it was written"],
        ["config get /config/app --json | jq .version", "with version, author and time"],
      ],
    },
    addConfigOptions,
  );
  return doingConnected<[string], ConfigOptions>(command, async ({ client, out, signal }, [path], options) => {
    await existing(client, path, signal);
    await using watcher = await openConfig(client, path, options, { signal });
    show(out, path, watcher.version);
  });
}

export function watchConfig(): Command {
  const command = serverCommand(
    {
      name: "watch",
      arguments: [["<path>", "need not exist yet"]],
      summary: "Follow a configuration, until Ctrl-C",
      details:
        "The version there is, then every newer one. One that does not parse is told on stderr, as applications do not take it either.",
      examples: [
        ["config watch /config/app", "a line each"],
        ["config watch /config/app --json | jq -c .text", "for programs"],
      ],
    },
    addConfigOptions,
  );
  return doingConnected<[string], ConfigOptions>(command, async ({ client, out, signal }, [path], options) => {
    out.note(`watching ${safeLine(path)}; Ctrl-C ends it`);
    // This waits until there is a configuration.
    await using watcher = await out.endless(openConfig(client, path, options, { signal, isLenient: true }));
    await out.endless(async () => {
      for await (const version of watcher.watch({ signal })) {
        const problem = await problemWith(version.value, options.format);
        if (problem !== undefined) {
          out.warn(`version ${version.version} of ${safeLine(path)} ${problem}: not taken`);
          continue;
        }
        const by = version.author === undefined ? "" : `, by ${safeLine(version.author)}`;
        const text = `${out.colors.dim(timeOfDay())}  version ${version.version}${by}  ${safeLine(version.value.slice(0, 100)).slice(0, 100)}`;
        out.event(versionJson(path, version), text);
      }
    });
  });
}

function problemWith(text: string, format: TextFormat): Promise<string | undefined> {
  return assertParses(text, format).then(
    () => undefined,
    ({ cause }: Error) => (cause instanceof LimitError ? cause.message : "does not parse"),
  );
}

export function configHistory(): Command {
  const command = serverCommand(
    {
      name: "history",
      arguments: [["<path>", ""]],
      summary: "Show the versions that are kept, newest first",
      details: "Those written by this command or by applications that keep a history.",
      examples: [["config history /config/app", "who, when, what"]],
    },
    addConfigOptions,
  );
  return doingConnected<[string], ConfigOptions>(command, async ({ client, out, signal }, [path], options) => {
    await existing(client, path, signal);
    await using watcher = await openConfig(client, path, options, { signal, standIn: "", isLenient: true });
    const versions = await watcher.history({ signal });
    if (out.isJson) return out.result(versions.map(json), () => {});
    const rows = versions.map(({ version, time, author, rollbackOf, value }) => [
      String(version),
      time.toISOString(),
      safeLine(author ?? ""),
      rollbackOf === undefined ? "" : `as ${versions.find(({ mzxid }) => mzxid === rollbackOf)?.version ?? rollbackOf}`,
      safeLine(value?.slice(0, 60) ?? "").slice(0, 60),
    ]);
    await out.table(["VERSION", "TIME", "AUTHOR", "ROLLBACK", "TEXT"], rows);
  });
}

function json({ version, mzxid, time, author, rollbackOf, value }: KeptVersion<string>): object {
  return { version, mzxid, time, author, rollbackOf, text: value };
}
