import { spawn } from "node:child_process";
import { createReadStream } from "node:fs";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CommandError, ExitStatus } from "../../cli/exit-status.ts";
import { readUpTo } from "../../cli/input.ts";
import { decodeText } from "../../cli/input-text.ts";

/** A temporary file for the user to edit. Only its owner can read it. */
export interface EditedFile {
  readonly path: string;
  /** @throws UsageError if the text is not UTF-8 */
  read(): Promise<string>;
  /** Whether the file has changes that removing it would lose. */
  isEdited(): Promise<boolean>;
  remove(): Promise<void>;
}

export async function editedFile(text: string, extension: string): Promise<EditedFile> {
  const directory = await mkdtemp(join(tmpdir(), "quorate-edit-"));
  const path = join(directory, `config.${extension}`);
  await writeFile(path, text, { mode: 0o600 });
  return {
    path,
    read: async () => decodeText(await readUpTo(createReadStream(path), "the text"), "the text"),
    isEdited: async () => {
      const content = await readFile(path).catch(() => undefined);
      return content !== undefined && !content.equals(Buffer.from(text));
    },
    remove: () => rm(directory, { recursive: true, force: true }),
  };
}

/** Opens $VISUAL or $EDITOR and waits for it. @throws CommandError if the editor fails */
export async function edit(path: string): Promise<void> {
  const editor = process.env["VISUAL"] || process.env["EDITOR"] || "vi";
  // As in Git, the variable may include arguments.
  const child = spawn("sh", ["-c", `${editor} "$@"`, editor, path], { stdio: "inherit" });
  const status = await new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("exit", resolve);
  });
  if (status !== 0)
    throw new CommandError(
      `the editor (${editor}) exited with ${status ?? "a signal"}; nothing was changed`,
      ExitStatus.failed,
    );
}
