import { TextError } from "./text-error.ts";

interface DecodeOptions {
  readonly fatal?: boolean;
  readonly keepUtf8Mark?: boolean;
}

/**
 * Decodes UTF-8, or UTF-16 if the data starts with its byte order mark, as files written on Windows may. The mark is
 * stripped, unless it is that of UTF-8 and `keepUtf8Mark` is set.
 *
 * @throws TextError for any other data, because replacement characters would reach the application unnoticed. With
 * `fatal: false`, returns those characters instead.
 */
export function utf8(data: Uint8Array, { fatal = true, keepUtf8Mark = false }: DecodeOptions = {}): string {
  const marked = utf16Mark(data);
  try {
    return new TextDecoder(marked ?? "utf-8", { fatal, ignoreBOM: keepUtf8Mark && marked === undefined }).decode(data);
  } catch (cause) {
    throw new TextError(marked === undefined ? "is not UTF-8" : "is not valid UTF-16", { cause });
  }
}

function utf16Mark(data: Uint8Array): "utf-16le" | "utf-16be" | undefined {
  if (data[0] === 0xfe && data[1] === 0xff) return "utf-16be";
  if (data[0] !== 0xff || data[1] !== 0xfe) return undefined;
  // Followed by two zeros, it is the UTF-32 mark.
  return data[2] === 0 && data[3] === 0 ? undefined : "utf-16le";
}
