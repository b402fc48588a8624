import { enclosingShell } from "./enclosing-shell.ts";
import { UsageError } from "./exit-status.ts";
import { type InputLimit, readNamedFile, readUpTo } from "./named-file.ts";
import type { Output } from "./output.ts";

export interface DataOptions {
  readonly file?: string;
  readonly null?: true;
}

/** The data to write: the argument, a file, no data at all, or stdin. @throws UsageError */
export async function inputData(
  out: Output,
  argument: string | undefined,
  options: DataOptions,
): Promise<Uint8Array | string | null> {
  const given = [argument, options.file, options.null].filter((value) => value !== undefined);
  if (given.length > 1) throw new UsageError("give the data once: as an argument, by --file or by --null");
  if (options.null === true) return null;
  if (options.file !== undefined && options.file !== "-") return readNamedFile(options.file, "the data");
  if (argument !== undefined) return argument;
  if ((process.stdin.isTTY || enclosingShell.getStore() !== undefined) && options.file === undefined) {
    throw new UsageError("no data: give it as an argument, by --file, on stdin, or --null for none");
  }
  return readStdin(out);
}

/** @throws UsageError beyond the limit, and in a shell, whose lines come from stdin */
export async function readStdin(out: Output, limit?: InputLimit): Promise<Buffer> {
  if (enclosingShell.getStore() !== undefined) throw new UsageError("stdin is read by the shell: name a file");
  const reading = readUpTo(process.stdin, "stdin", limit);
  // On a terminal somebody is typing, and nothing may wipe that line.
  return process.stdin.isTTY ? out.endless(reading) : out.progress("reading stdin", reading);
}
