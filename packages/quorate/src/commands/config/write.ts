import type { Command } from "commander";
import { doingConnected, serverCommand } from "../../cli/command.ts";
import { inputData } from "../../cli/input.ts";
import { givenText } from "../../cli/input-text.ts";
import { parseCount } from "../../cli/option-values.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { existing } from "../../cli/stat.ts";
import { edit, editedFile } from "./editor.ts";
import { addConfigOptions, assertParses, type ConfigOptions, openConfig, versionJson } from "./store.ts";

interface Options extends ConfigOptions {
  readonly file?: string;
  readonly version?: number;
}

export function setConfig(): Command {
  const command = serverCommand(
    {
      name: "set",
      arguments: [
        ["<path>", ""],
        ["[text]", "without it --file or stdin"],
      ],
      summary: "Replace a configuration, or make one",
      details: "What does not parse is refused with status 2, and nothing is written.",
      examples: [
        ["config set /config/app '{\"limit\":10}'", "JSON"],
        ["config set /config/app --format yaml --file app.yaml", "YAML, comments and all"],
        ["config set /config/app --version 3 < app.json", "only if nobody wrote since; else status 4"],
      ],
    },
    (own) =>
      addConfigOptions(own)
        .option("-f, --file <file>", "the text; - for stdin")
        .option("--version <number>", "only if it still has this version", parseCount),
  );
  return doingConnected<[string, string?], Options>(
    command,
    async ({ client, out, signal }, [path, argument], options) => {
      const { file, version } = options;
      const data = await inputData(out, argument, file === undefined ? {} : { file });
      const text = givenText(Buffer.from(data ?? ""), "the text");
      await assertParses(text, options.format);
      await using watcher = await openConfig(client, path, options, { signal, standIn: text, isLenient: true });
      const written = await watcher.set(text, { signal, version });
      out.result(versionJson(path, written), () => out.line(`${safeLine(path)} now has version ${written.version}`));
    },
  );
}

export function editConfig(): Command {
  const command = serverCommand(
    {
      name: "edit",
      arguments: [["<path>", ""]],
      summary: "Edit a configuration in $VISUAL or $EDITOR",
      details:
        "Written only if it parses (else status 2) and nobody else wrote meanwhile (else status 4); the edited file is kept in either case, and its name told.",
      examples: [
        ["config edit /config/app", "JSON"],
        ["EDITOR=nano quorate config edit /config/app --format yaml", "YAML"],
      ],
    },
    addConfigOptions,
  );
  return doingConnected<[string], ConfigOptions>(command, async (run, [path], options) => {
    const { client, out, signal } = run;
    givenText((await client.get(path, { signal })).data ?? new Uint8Array(), "the text");
    await using watcher = await openConfig(client, path, options, { signal, standIn: "", isLenient: true });
    // The znode may be recreated while the editor is open, so its version number alone is not enough.
    const { version } = watcher;
    const before = version.value;
    const file = await editedFile(before, options.format === "text" ? "txt" : options.format);
    try {
      // Editors use Ctrl-C for something else.
      await run.interrupt.sparing("SIGINT", out.endless(edit(file.path)));
      const text = await file.read();
      if (text === before) out.result(versionJson(path, watcher.version), () => out.line("unchanged"));
      else {
        await assertParses(text, options.format);
        const written = await watcher.set(text, { version, signal });
        out.result(versionJson(path, written), () => out.line(`${safeLine(path)} now has version ${written.version}`));
      }
      await file.remove();
    } catch (error) {
      if (await file.isEdited()) out.warn(`what you edited is in ${file.path}`);
      else await file.remove();
      throw error;
    }
  });
}

export function rollbackConfig(): Command {
  const command = serverCommand(
    {
      name: "rollback",
      arguments: [["<path>", ""]],
      summary: "Write an earlier version again, as a new one",
      details: "Status 3 if that version is not kept.",
      examples: [["config rollback /config/app 3", "what version 3 was; history shows them"]],
    },
    addConfigOptions,
  ).argument("<version>", "as history shows it", parseCount);
  return doingConnected<[string, number], ConfigOptions>(
    command,
    async ({ client, out, signal }, [path, version], options) => {
      await existing(client, path, signal);
      await using watcher = await openConfig(client, path, options, { signal, standIn: "", isLenient: true });
      const wanted = (await watcher.history({ signal })).find((kept) => kept.version === version);
      // No reader would take a version that does not parse.
      if (wanted?.value !== undefined) await assertParses(wanted.value, options.format);
      const written = await watcher.rollback(wanted ?? version, { signal });
      const text = `${safeLine(path)} now has version ${written.version}, with the text of ${version}`;
      out.result(versionJson(path, written), () => out.line(text));
    },
  );
}
