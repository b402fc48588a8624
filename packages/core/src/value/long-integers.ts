import { isLongNumber } from "./decoded-size.ts";
import type { ValueIssue } from "./issues.ts";
import { type Leaf, leavesOf, replaced, valueAt } from "./leaves.ts";

const integerLiteral = /^(?:\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i;
/** Converting millions of digits would block the event loop. */
const maxDigits = 10_000;

/** The bigint to deliver for a literal, or else the parsed number. A fraction or an exponent marks an approximation. */
export function exactNumber(literal: string, parsed: number): number | bigint {
  if (Math.abs(parsed) <= Number.MAX_SAFE_INTEGER || literal.length > maxDigits) return parsed;
  const digits = literal.replace(/^[+-]/, "").replaceAll("_", "");
  if (!integerLiteral.test(digits)) return parsed;
  const integer = parsed < 0 ? -BigInt(digits) : BigInt(digits);
  // YAML 1.1 reads digits after a zero as octal.
  if (Number(integer) !== parsed) return parsed;
  return isRounded(integer) ? integer : parsed;
}

/** Whether a number would print other digits. */
export function isRounded(integer: bigint): boolean {
  return String(Number(integer)) !== String(integer);
}

/** The bigints whose digits a number would change. */
export function roundedIntegersIn(value: unknown): Leaf<bigint>[] {
  return leavesOf(value, isBigint).filter((leaf) => isRounded(leaf.value));
}

/** A copy with a number for each bigint whose digits a number keeps, so that values with the same text are equal. */
export function withShortIntegers(value: unknown): unknown {
  const short = leavesOf(value, isBigint).filter((leaf) => !isRounded(leaf.value));
  return replaced(value, short, (leaf) => Number(leaf.value));
}

/**
 * Finds a number in `value` that is the rounding of a stored integer. Writing it would change the stored digits.
 *
 * @param decodeStored called only if the value has a number beyond 2^53
 */
export async function findRoundedInteger(
  value: unknown,
  decodeStored: () => Promise<unknown>,
): Promise<ValueIssue | undefined> {
  const numbers = leavesOf(value, isLongNumber);
  if (numbers.length === 0) return undefined;
  const stored = withShortIntegers(await decodeStored());
  // The key is not compared, because a list item may have moved.
  const roundings = new Set(leavesOf(stored, isBigint).map((leaf) => Number(leaf.value)));
  const found = numbers.find((leaf) => roundings.has(leaf.value) && valueAt(stored, leaf.path) !== leaf.value);
  const message = "is the rounding of a stored integer beyond 2^53; pass a bigint, or change other keys with edit()";
  return found && { message, path: found.path };
}

export const isBigint = (item: unknown): item is bigint => typeof item === "bigint";
