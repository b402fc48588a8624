import { decompress, TextError, utf8 } from "@quorate/core/internal";
import { UsageError } from "./exit-status.ts";
import { type InputLimit, readNamedFile } from "./input.ts";

/**
 * Decodes the contents of a file, stdin or a znode: UTF-8 with or without a byte order mark, UTF-16 with one,
 * optionally gzipped.
 *
 * @param what names the input in error messages
 * @throws UsageError on any other encoding, because text that is written back must be decoded losslessly
 */
export function decodeText(bytes: Uint8Array, what: string): string {
  try {
    const data = decompress(bytes);
    // UTF-16 without its mark can be valid UTF-8, and would be stored with a NUL between every two letters.
    if (data.subarray(0, 2).includes(0))
      throw new TextError("has a NUL at its start, like UTF-16 without a byte order mark; save it as UTF-8");
    return utf8(data);
  } catch (cause) {
    if (!(cause instanceof TextError)) throw cause;
    throw new UsageError(`${what} ${cause.message}`, { cause });
  }
}

/** @throws UsageError if the file cannot be read, is not text, or is empty apart from whitespace */
export async function readNamedText(path: string, what: string, limit?: InputLimit): Promise<string> {
  const text = decodeText(await readNamedFile(path, what, limit), `${what} ${path}`);
  if (text.trim() === "") throw new UsageError(`${what} ${path} is empty`);
  return text;
}

/**
 * Rejects data from `--file` or stdin that has only whitespace and a byte order mark. Such data is usually the output
 * of a command that has failed, and would erase the znode.
 *
 * @throws UsageError
 */
export function assertNotBlank(data: Uint8Array | string | null, file: string | undefined, remedy: string): void {
  if (data === null || !/^[ \t\r\n]*$/.test(utf8(Buffer.from(data), { fatal: false }))) return;
  const source = file === undefined || file === "-" ? "stdin" : file;
  throw new UsageError(`${source} is empty or blank, so nothing was written; ${remedy}`);
}
