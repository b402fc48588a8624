import { TextError } from "./text-error.ts";

/**
 * Decodes UTF-8, or UTF-16 if the data starts with its byte order mark, as files written on Windows may. The mark is
 * stripped.
 *
 * @throws TextError for any other data, because replacement characters would reach the application unnoticed
 */
export function utf8(data: Uint8Array): string {
  const marked = utf16Mark(data);
  try {
    return marked === undefined ? decoder.decode(data) : new TextDecoder(marked, { fatal: true }).decode(data);
  } catch {
    throw new TextError(marked === undefined ? `is not UTF-8 at ${invalidBytePosition(data)}` : "is not valid UTF-16");
  }
}

const decoder = new TextDecoder("utf-8", { fatal: true });

function utf16Mark(data: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  if (data[0] === 0xfe && data[1] === 0xff) return "utf-16be";
  if (data[0] !== 0xff || data[1] !== 0xfe) return undefined;
  // Followed by two zeros, it is the UTF-32 mark.
  return data[2] === 0 && data[3] === 0 ? undefined : "utf-16le";
}

/** The 1-based offset and line of the first byte that is not valid UTF-8. */
function invalidBytePosition(data: Uint8Array): string {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const replacement = Buffer.from("\ufffd");
  const text = bytes.toString("utf8");
  let at = 0;
  for (let from = 0; ; at += replacement.length) {
    const found = text.indexOf("\ufffd", from);
    at += Buffer.byteLength(text.slice(from, found === -1 ? undefined : found));
    // The data may hold the replacement character itself.
    if (!replacement.every((byte, offset) => bytes[at + offset] === byte)) break;
    from = found + 1;
  }
  let line = 1;
  for (let before = 0; before < at; before++) {
    if (bytes[before] === 0x0a || (bytes[before] === 0x0d && bytes[before + 1] !== 0x0a)) line++;
  }
  return `byte ${at + 1}, line ${line}`;
}
