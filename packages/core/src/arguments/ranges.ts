import type { CallTarget } from "../errors/client-errors.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { describeValue } from "./describe-value.ts";

/** The allowed values of a numeric option. `min` and `max` are inclusive, `above` is exclusive. */
export type Range = ({ readonly min: number } | { readonly above: number }) & { readonly max?: number };

/** The error `<name> must be <rule>, got <value>`. Do not pass a value that may be a secret. */
export function invalidArgument(
  name: string,
  rule: string,
  value: unknown,
  context: Partial<CallTarget> = {},
): InvalidArgumentError {
  const { op, path } = context;
  return new InvalidArgumentError(`${name} must be ${rule}, got ${describeValue(value)}`, { op, path });
}

/** @throws InvalidArgumentError unless the value is an integer in the range */
export function checkInteger(name: string, value: unknown, range: Range, context?: Partial<CallTarget>): number {
  if (Number.isInteger(value) && isInRange(value, range)) return value;
  throw invalidArgument(name, `an integer ${describeRange(range)}`, value, context);
}

/**
 * Accepts `Infinity` only if that is the range's `max`.
 *
 * @throws InvalidArgumentError unless the value is a number in the range
 */
export function checkNumber(name: string, value: unknown, range: Range, context?: Partial<CallTarget>): number {
  if (isInRange(value, range)) return value;
  const noun = range.max === undefined ? "a finite number" : "a number";
  throw invalidArgument(name, `${noun} ${describeRange(range)}`, value, context);
}

function isInRange(value: unknown, range: Range): value is number {
  if (typeof value !== "number" || value > (range.max ?? Number.MAX_VALUE)) return false;
  return "min" in range ? value >= range.min : value > range.above;
}

function describeRange(range: Range): string {
  const max = range.max !== undefined && range.max < Number.MAX_SAFE_INTEGER ? range.max : undefined;
  if ("min" in range) return max === undefined ? `>= ${range.min}` : `from ${range.min} to ${max}`;
  return max === undefined ? `> ${range.above}` : `> ${range.above} and <= ${max}`;
}
