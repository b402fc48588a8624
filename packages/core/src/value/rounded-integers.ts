import { decompress } from "./gzip.ts";
import { utf8 } from "./utf8.ts";

/** Every literal of an integer beyond 2^53 matches, so most documents need no second parse. */
const longLiteral = /[\d_]{16}|0x[\da-f_]{14}/i;
const integerLiteral = /^(?:\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i;
const maxKeys = 10;

interface RoundingCodec {
  decode(data: Uint8Array): unknown;
  readonly roundedIntegers?: ((text: string) => ReadonlySet<number>) | undefined;
}

/** The remedy for a rounded integer. */
export const roundingRemedy = "store it as a string, in quotes";

/**
 * Whether the literal is an integer whose digits differ from those that JavaScript prints for the parsed number. A
 * large number that JavaScript wrote itself keeps its digits, and a fraction or an exponent marks an approximation.
 */
export function isRoundedInteger(literal: string, parsed: number): boolean {
  const size = Math.abs(parsed);
  if (size <= Number.MAX_SAFE_INTEGER) return false;
  const digits = literal.replace(/^[+-]/, "").replaceAll("_", "");
  if (!integerLiteral.test(digits)) return false;
  if (!Number.isFinite(size)) return true;
  const [mantissa = "", exponent] = size.toExponential().split("e");
  return BigInt(digits).toString() !== mantissa.replace(".", "").padEnd(Number(exponent) + 1, "0");
}

/** The numbers to which `JSON.parse()` rounds the integers of a valid document. */
export function roundedInJson(text: string): Set<number> {
  const rounded = new Set<number>();
  let isInString = false;
  for (const [token] of text.matchAll(/\\.|"|-?\d[\d.e+-]*/gi)) {
    if (token === '"') isInString = !isInString;
    else if (!isInString && isRoundedInteger(token, Number(token))) rounded.add(Number(token));
  }
  return rounded;
}

/**
 * The paths of the first ten integers that the codec rounds in this data; none if it cannot be decoded. YAML also
 * rounds an integer that is a key, which appears as `*` because it is data.
 *
 * @param within searches this encoded value for the rounded numbers, instead of the data itself
 */
export function roundedKeys(codec: RoundingCodec, data: Uint8Array | null, within?: Uint8Array): string[][] {
  if (codec.roundedIntegers === undefined || data === null) return [];
  try {
    const bytes = decompress(data);
    const text = utf8(bytes);
    const rounded = longLiteral.test(text) ? codec.roundedIntegers(text) : undefined;
    return rounded === undefined || rounded.size === 0 ? [] : pathsOf(rounded, codec.decode(within ?? bytes));
  } catch {
    return [];
  }
}

function pathsOf(numbers: ReadonlySet<number>, document: unknown): string[][] {
  const found: string[][] = [];
  const path: string[] = [];
  // YAML aliases can share an object, or form a cycle.
  const seen = new Set<object>();
  const visit = (value: unknown, isKeyRounded: boolean): void => {
    if (isKeyRounded || (typeof value === "number" && numbers.has(value))) found.push([...path]);
    if (typeof value !== "object" || value === null || seen.has(value)) return;
    seen.add(value);
    for (const [key, item] of Object.entries(value)) {
      if (found.length >= maxKeys) return;
      const isRounded = numbers.has(Number(key)) && String(Number(key)) === key;
      path.push(isRounded ? "*" : key);
      visit(item, isRounded);
      path.pop();
    }
  };
  visit(document, false);
  return found;
}

/** Logs one warning for the rounded integers of a version, without their values. */
export function warnOfRounding(
  logger: { warn(message: string, fields: { readonly keys: readonly string[] }): void },
  subject: string,
  paths: readonly (readonly string[])[],
): void {
  const keys = paths.slice(0, maxKeys).map((path) => path.join(".") || "the value");
  if (keys.length === 0) return;
  logger.warn(`${subject}: ${keys[0]} is an integer beyond 2^53 and was rounded; ${roundingRemedy}`, { keys });
}
