import { replaced, roundedIntegersIn } from "@quorate/core/internal";
import { EditError } from "./errors.ts";

const literal = /0[xob][\da-f_]+|\d[\d_]*(?:\.\d[\d_]*)?(?:e[+-]?\d+)?/gi;
/** A decimal literal of up to 15 digits without an exponent is always exact. */
const mayBeInexact = /\d[\d_.]{15}|[\d_]e[+-]?\d|0[xob]/i;
/** From this number on, JavaScript prints an exponent, so the number is not mistaken for an exact integer. */
const firstRounded = 1e21;
/** A long integer this close to a rounded one was probably computed from it, as the next id is. */
const maxComputedDistance = 2 ** 20;

/** The numbers in a document that JavaScript cannot represent exactly. */
export interface InexactNumbers {
  readonly all: ReadonlySet<number>;
  /** The numbers to which several different literals in the document decode. */
  readonly ambiguous: ReadonlySet<number>;
}

export function inexactNumbers(text: string): InexactNumbers {
  const all = new Set<number>();
  const ambiguous = new Set<number>();
  if (!mayBeInexact.test(text)) return { all, ambiguous };
  const digitsOf = new Map<number, string>();
  for (const [found] of text.matchAll(literal)) {
    const digits = found.replaceAll("_", "");
    const number = Number(digits);
    if (number === 0) continue;
    if (!isExact(digits, number)) all.add(number);
    if ((digitsOf.get(number) ?? digits) !== digits) ambiguous.add(number);
    digitsOf.set(number, digits);
  }
  return { all, ambiguous: new Set([...all].filter((number) => ambiguous.has(number))) };
}

export function numbersIn(value: unknown, into: Set<number> = new Set()): ReadonlySet<number> {
  if (typeof value === "number") into.add(Math.abs(value));
  else if (typeof value === "object" && value !== null) for (const item of Object.values(value)) numbersIn(item, into);
  return into;
}

/** A copy of a list for comparisons, in which a bigint does not equal its rounding. */
export function withDistinctIntegers(list: readonly unknown[]): readonly unknown[] {
  return replaced(list, roundedIntegersIn(list), ({ value }) => `${value}n`) as unknown[];
}

function isExact(digits: string, number: number): boolean {
  if (/^0[xob]/i.test(digits)) return Number.isSafeInteger(number);
  return significant(digits) === significant(String(number));
}

function significant(digits: string): string {
  const mantissa = digits.toLowerCase().split("e")[0] ?? "";
  const all = mantissa.replace(".", "").replace(/^0+/, "");
  return all.replace(/(?<!0)0+$/, "");
}

/**
 * Rejects numbers that may have been rounded, because writing them back would silently change the document.
 *
 * @param inexact the numbers whose literals in the document have more precision
 * @throws EditError
 */
export function assertExact(value: unknown, inexact: ReadonlySet<number>, path: readonly PropertyKey[]): void {
  if (inexact.size === 0) return;
  if (typeof value === "number") {
    const size = Math.abs(value);
    const isLong = size > Number.MAX_SAFE_INTEGER && size < firstRounded;
    const isNear = (rounded: number): boolean => Math.abs(size - rounded) <= maxComputedDistance;
    if (inexact.has(size) || (isLong && [...inexact].some(isNear)))
      throw new EditError("is a number that JavaScript cannot represent exactly", path);
  } else if (typeof value === "object" && value !== null) {
    const isList = Array.isArray(value);
    for (const [key, item] of Object.entries(value)) assertExact(item, inexact, [...path, isList ? Number(key) : key]);
  }
}
