import { assertDepth } from "./decoded-size.ts";
import { exactNumber } from "./long-integers.ts";
import { endOfString, parseBoundedJson } from "./parse-json.ts";
import { withPlainResults } from "./with-json.ts";

/** The fewest digits of an integer beyond 2^53. */
const longDigits = 16;

/** Like `parseBoundedJson()`, with a bigint for each integer whose digits a number would change. @throws LimitError, SyntaxError */
export function parseExactJson(text: string, maxDecodedBytes?: number): unknown {
  const value = parseBoundedJson(text, maxDecodedBytes);
  if (!mayHaveLongInteger(text)) return value;
  // A reviver of Node.js 20 does not receive a number's text.
  const quoted = withQuotedIntegers(text);
  return quoted === text ? value : withDigits(value, JSON.parse(quoted), 0);
}

/** Reads only every 16th character of most documents. */
function mayHaveLongInteger(text: string): boolean {
  const isDigit = (at: number): boolean => {
    const code = text.charCodeAt(at);
    return code >= 0x30 && code <= 0x39;
  };
  for (let at = longDigits - 1; at < text.length; at += longDigits) {
    if (!isDigit(at)) continue;
    let start = at;
    while (start > 0 && isDigit(start - 1)) start--;
    while (at < text.length && isDigit(at)) at++;
    if (at - start >= longDigits && text[start - 1] !== "." && text[start - 1] !== '"') return true;
  }
  return false;
}

function withQuotedIntegers(text: string): string {
  const tokens = /"|-?\d[\d.e+-]*/gi;
  let quoted = "";
  let copied = 0;
  for (let found = tokens.exec(text); found !== null; found = tokens.exec(text)) {
    const [token] = found;
    if (token === '"') tokens.lastIndex = endOfString(text, found.index) + 1;
    else if (token.length >= longDigits && /^-?\d+$/.test(token)) {
      quoted += `${text.slice(copied, found.index)}"${token}"`;
      copied = tokens.lastIndex;
    }
  }
  return quoted + text.slice(copied);
}

/** Changes `value` in place. `twin` is the same document with a string for each long integer. */
function withDigits(value: unknown, twin: unknown, depth: number): unknown {
  if (typeof value === "number" && typeof twin === "string") return exactNumber(twin, value);
  if (typeof value !== "object" || value === null) return value;
  assertDepth(depth);
  const [fields, twins] = [value as Record<PropertyKey, unknown>, twin as Record<PropertyKey, unknown>];
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value))
    fields[key] = withDigits(fields[key], twins[key], depth + 1);
  return value;
}

/** Like `JSON.stringify()`, but writes a bigint as its digits. @throws TypeError if JSON has no text for the value */
export function stringifyExactJson(value: unknown, indent?: string): string {
  let text: string | undefined;
  try {
    text = withPlainResults(() => JSON.stringify(value, undefined, indent));
  } catch {
    text = withPlainResults(() => withBigints(value, indent));
  }
  if (text === undefined) throw new TypeError("the value has no JSON representation");
  return text;
}

/** Each bigint passes as a string that starts with a mark which the value does not contain. */
function withBigints(value: unknown, indent: string | undefined): string {
  const marked = (mark: string): string =>
    JSON.stringify(value, (_, item: unknown) => (typeof item === "bigint" ? `${mark}${item}` : item), indent);
  const taken = new Set(marked("").match(/bigint\d+:/g));
  let count = 0;
  while (taken.has(`bigint${count}:`)) count++;
  return marked(`bigint${count}:`).replaceAll(new RegExp(`"bigint${count}:(-?\\d+)"`, "g"), "$1");
}
