import type { Command } from "commander";
import { edit, editedFile } from "../../configuration/editor.ts";
import { addConfigOptions, type ConfigOptions, openConfig } from "../../configuration/open.ts";
import { versionJson } from "../../configuration/show.ts";
import { assertParses } from "../../configuration/text-codec.ts";
import { doingConnected, serverCommand } from "../../shared/command.ts";
import { givenText } from "../../shared/given-text.ts";
import { safeLine } from "../../shared/safe-text.ts";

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
