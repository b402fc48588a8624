import { ignoreError } from "../errors/ignore-error.ts";
import { assertDepth, DecodedSize, sizes, valueLimits } from "./decoded-size.ts";

/**
 * `JSON.parse()` for untrusted input. Rejects a value that exceeds the depth or size limit; a large value is rejected
 * before it is allocated.
 *
 * @param maxDecodedBytes lower it if the process keeps many such values in memory
 * @throws LimitError, SyntaxError
 */
export function parseJson(text: string, maxDecodedBytes: number = valueLimits.decodedBytes): unknown {
  const value = parseBoundedJson(text, maxDecodedBytes);
  new DecodedSize(maxDecodedBytes).addValue(value);
  return value;
}

/** Rejects only text that is too costly to parse. The caller checks the value. @throws LimitError, SyntaxError */
export function parseBoundedJson(text: string, maxDecodedBytes: number = valueLimits.decodedBytes): unknown {
  // An object takes at least two characters, and `JSON.parse()` does not recurse.
  if ((text.length / 2) * sizes.object > maxDecodedBytes) scan(text, new DecodedSize(maxDecodedBytes));
  return JSON.parse(text) as unknown;
}

const [quote, backslash, comma, colon] = [0x22, 0x5c, 0x2c, 0x3a];
const [openArray, closeArray, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d];
const space = 0x20;

/** Counts like `DecodedSize.addValue()`, but not the characters of strings: the length of the text bounds them. */
function scan(text: string, size: DecodedSize): void {
  let depth = 0;
  let isInLiteral = false;
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === openArray || code === openObject) {
      assertDepth(++depth);
      size.add(sizes.object);
    } else if (code === closeArray || code === closeObject) depth--;
    else if (code === quote) {
      at = endOfString(text, at);
      size.add(text.charCodeAt(at + 1) === colon ? sizes.key : sizes.primitive);
    } else if (code > space && code !== comma && code !== colon) {
      if (!isInLiteral) size.add(sizes.primitive);
      isInLiteral = true;
      continue;
    }
    isInLiteral = false;
  }
}

/** The position of the closing quote. */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end !== -1; end = text.indexOf('"', end + 1)) {
    let escapes = 0;
    while (text.charCodeAt(end - escapes - 1) === backslash) escapes++;
    if (escapes % 2 === 0) return end;
  }
  return text.length;
}

/** Like `parseJson()`, but returns undefined if the data is invalid. */
export function tryParseJson(data: Uint8Array | string | null): unknown {
  return ignoreError(() => parseJson(typeof data === "string" ? data : Buffer.from(data ?? []).toString()));
}

/** The fields of a parsed value. Empty unless it is an object. */
export function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}
