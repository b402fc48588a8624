import type { KeptVersion } from "@quorate/config";
import { parseProblem, storedFormats } from "@quorate/inspector/parts";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../../cli/command.ts";
import { reportIncomplete } from "../../cli/incomplete.ts";
import { readablePart } from "../../cli/readable-part.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { requireStat } from "../../cli/stat.ts";
import { timeOfDay } from "../../cli/time.ts";
import {
  addConfigOptions,
  type ConfigOptions,
  openConfig,
  requireConfigOrHistory,
  show,
  textCodec,
  versionJson,
} from "./store.ts";
import { assertReadable, detectFormat, readableFormat } from "./validation.ts";

export function getConfig(): Command {
  const command = serverCommand(
    {
      name: "get",
      arguments: [["<path>", ""]],
      summary: "Print a configuration",
      details:
        "Detects the format from the znode's name or its text. Exits with status 3 if it does not exist, or 8 if it does not parse.",
      examples: [
        ["config get /config/app", "print the text as it was written"],
        ["config get /config/app --json | jq .version", "JSON output includes the version, author and time"],
      ],
    },
    addConfigOptions,
  );
  return setConnectedAction<[string], ConfigOptions>(command, async ({ client, out, signal }, [path], options) => {
    await requireStat(client, path, signal);
    await using watcher = await openConfig(client, path, options, { signal });
    const { version } = watcher;
    await assertReadable(path, version.value, options.format);
    show(out, path, version);
  });
}

export function watchConfig(): Command {
  const command = serverCommand(
    {
      name: "watch",
      arguments: [["<path>", "the configuration; need not exist yet"]],
      summary: "Watch a configuration until Ctrl-C",
      details:
        "Prints the current version, then each new one. A version that does not parse is reported on stderr and skipped, as applications skip it.",
      examples: [
        ["config watch /config/app", "one line per version"],
        ["config watch /config/app --json | jq -c .text", "machine-readable output"],
      ],
    },
    addConfigOptions,
  );
  return setConnectedAction<[string], ConfigOptions>(command, async ({ client, out, signal }, [path], options) => {
    out.note(`watching ${safeLine(path)}; press Ctrl-C to stop`);
    // Blocks until the configuration exists.
    await using watcher = await out.withoutProgress(
      openConfig(client, path, options, { signal, codec: textCodec({ isLenient: true }) }),
    );
    await out.withoutProgress(async () => {
      let { format } = options;
      for await (const version of watcher.watch({ signal })) {
        const detected = format ?? (await readableFormat(path, version.value));
        const problem = await parseProblem(version.value, detected);
        if (problem !== undefined) {
          const reason = problem.kind === "limit" ? problem.message : "does not parse";
          const details = problem.kind === "limit" ? "" : ` (the text ${problem.message})`;
          out.warn(`version ${version.version} of ${safeLine(path)} ${reason}; skipped${details}`);
          continue;
        }
        // Applications keep their codec, so later versions must have the format of the first unambiguous one.
        const isCertain =
          storedFormats(path, version.value).length < 2 && detected === detectFormat(path, version.value);
        if (isCertain) format = detected;
        const by = version.author === undefined ? "" : `, by ${safeLine(version.author)}`;
        const text = `${out.colors.dim(timeOfDay())}  version ${version.version}${by}  ${safeLine(version.value.slice(0, 100)).slice(0, 100)}`;
        out.event(versionJson(path, version), text);
      }
    });
  });
}

export function configHistory(): Command {
  const command = serverCommand(
    {
      name: "history",
      arguments: [["<path>", ""]],
      summary: "List the stored versions, newest first",
      details:
        "Includes versions written by this command and by applications that keep a history. Exits with status 5 if one is unreadable.",
      examples: [["config history /config/app", "time, author and text of each version"]],
    },
    addConfigOptions,
  );
  return setConnectedAction<[string], ConfigOptions>(command, async ({ client, out, signal }, [path], options) => {
    await requireConfigOrHistory(client, path, signal);
    const unreadable = new Set<string>();
    const reader = readablePart(client, unreadable);
    await using watcher = await openConfig(reader, path, options, {
      signal,
      fallback: "",
      codec: textCodec({ isLenient: true }),
    });
    const versions = await watcher.history({ signal });
    const rows = versions.map(({ version, time, author, rollbackOf, value }) => [
      String(version),
      time.toISOString(),
      safeLine(author ?? ""),
      rollbackOf === undefined ? "" : `as ${versions.find(({ mzxid }) => mzxid === rollbackOf)?.version ?? rollbackOf}`,
      safeLine(value?.slice(0, 60) ?? "").slice(0, 60),
    ]);
    if (out.isJson) out.result(versions.map(json), () => {});
    else await out.table(["VERSION", "TIME", "AUTHOR", "ROLLBACK", "TEXT"], rows);
    return reportIncomplete(out, { unreadable: [...unreadable] });
  });
}

function json({ version, mzxid, time, author, rollbackOf, value }: KeptVersion<string>): object {
  return { version, mzxid, time, author, rollbackOf, text: value };
}
