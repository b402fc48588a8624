import { createReadStream } from "node:fs";
import { UsageError } from "./exit-status.ts";

export interface NamedBytes {
  /** For messages, such as `the key /etc/tls/key.pem`. */
  readonly name: string;
  readonly path: string;
  readonly bytes: Buffer;
}

export interface InputLimit {
  readonly bytes: number;
  /** How to raise the limit, for the message. */
  readonly advice?: string;
}

/** As much as readers decompress. */
const defaultLimit: InputLimit = { bytes: 16 * 1024 * 1024 };

/** Reads a file that the user named on the command line. @throws UsageError */
export async function readNamedFile(path: string, what: string, limit?: InputLimit): Promise<Buffer> {
  try {
    return await readUpTo(createReadStream(path), `${what} ${path}`, limit);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    const { code } = error as NodeJS.ErrnoException;
    throw new UsageError(`cannot read ${what} ${path}: ${code ?? "failed"}`, { cause: error });
  }
}

/** Stops reading at the limit, because a pipe or a device may never end. @throws UsageError */
export async function readUpTo(
  stream: AsyncIterable<Buffer>,
  what: string,
  { bytes, advice }: InputLimit = defaultLimit,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > bytes) {
      throw new UsageError(
        `${what} exceeds the size limit of ${bytes} bytes${advice === undefined ? "" : `: ${advice}`}`,
      );
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
