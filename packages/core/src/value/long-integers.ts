import { chain, isPromise, type MaybePromise } from "../async/promises.ts";
import { replaceIgnoredBigints } from "./ignored-bigints.ts";
import type { SchemaIssue, ValueIssue } from "./issues.ts";
import { type Leaf, leavesOf, replaced, valueAt } from "./leaves.ts";
import type { Schema } from "./schema.ts";

/** Which integers beyond 2^53 a parser delivers as bigints: those whose digits a number would change, or all. */
export type Bigints = "rounded" | "all";

const integerLiteral = /^(?:\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i;
/** Converting millions of digits would block the event loop. */
const maxDigits = 10_000;

/** The bigint to deliver for a literal, or else the parsed number. A fraction or an exponent marks an approximation. */
export function exactNumber(literal: string, parsed: number, bigints: Bigints): number | bigint {
  if (Math.abs(parsed) <= Number.MAX_SAFE_INTEGER || literal.length > maxDigits) return parsed;
  const digits = literal.replace(/^[+-]/, "").replaceAll("_", "");
  if (!integerLiteral.test(digits)) return parsed;
  const integer = parsed < 0 ? -BigInt(digits) : BigInt(digits);
  // YAML 1.1 reads digits after a zero as octal.
  if (Number(integer) !== parsed) return parsed;
  return bigints === "all" || isRounded(integer) ? integer : parsed;
}

function isRounded(integer: bigint): boolean {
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

type Result<Value> = Awaited<ReturnType<Schema<Value>["~standard"]["validate"]>>;

/** A schema that stops at its first issue needs one round for each integer. */
const maxRounds = 16;

/** Wraps a schema, so that it receives a number wherever it rejects or ignores a bigint. */
export function withNumberFallback<Value>(schema: Schema<Value>): Schema<Value> {
  const validate = (value: unknown): MaybePromise<Result<Value>> =>
    chain(attempt(schema, value), (result) =>
      result.issues === undefined ? accept(schema, value, result) : retry(schema, value, result, maxRounds),
    );
  return { "~standard": { validate } };
}

function attempt<Value>(schema: Schema<Value>, value: unknown): MaybePromise<Result<Value>> {
  // Arithmetic that mixes a bigint with a number throws.
  const threw = (): Result<Value> => ({ issues: [{ message: "the schema threw an error" }] });
  try {
    const result = schema["~standard"].validate(value);
    return isPromise(result) ? result.then(undefined, threw) : result;
  } catch {
    return threw();
  }
}

/** A valid result may still come from a fallback that has replaced a bigint. */
function accept<Value>(schema: Schema<Value>, value: unknown, valid: Result<Value>): MaybePromise<Result<Value>> {
  const steps = replaceIgnoredBigints(value, valid);
  const resume = (step: IteratorResult<unknown, Result<Value>>): MaybePromise<Result<Value>> =>
    step.done === true ? step.value : chain(attempt(schema, step.value), (result) => resume(steps.next(result)));
  return resume(steps.next());
}

function retry<Value>(
  schema: Schema<Value>,
  value: unknown,
  failed: { readonly issues: readonly SchemaIssue[] },
  rounds: number,
): MaybePromise<Result<Value>> {
  const integers = leavesOf(value, isBigint);
  if (integers.length === 0) return failed;
  const places = new Set(failed.issues.map((issue) => keyOf(placeOf(value, issue))));
  const named = integers.filter(({ path }) => places.has(keyOf(path)));
  if (named.length > 0 && rounds > 0) {
    const next = withNumbers(value, named);
    return chain(attempt(schema, next), (result) =>
      result.issues === undefined ? accept(schema, next, result) : retry(schema, next, result, rounds - 1),
    );
  }
  // A union reports its issue at the object that holds the integer.
  const isBelowIssue = ({ path }: Leaf): boolean => path.some((_, end) => places.has(keyOf(path.slice(0, end))));
  const suspects = rounds > 0 ? integers.filter(isBelowIssue) : integers;
  if (suspects.length === 0) return failed;
  return chain(attempt(schema, withNumbers(value, suspects)), (result) =>
    result.issues === undefined ? withFewestNumbers(schema, value, suspects, result) : failed,
  );
}

/** Passes a bigint again for each field that accepts one. The same field of all list items is tried at once. */
function withFewestNumbers<Value>(
  schema: Schema<Value>,
  value: unknown,
  suspects: readonly Leaf[],
  valid: Result<Value>,
): MaybePromise<Result<Value>> {
  const fieldOf = ({ path }: Leaf): string => keyOf(path.filter((key) => typeof key !== "number"));
  let best: MaybePromise<{ numbers: readonly Leaf[]; result: Result<Value> }> = { numbers: suspects, result: valid };
  for (const field of [...new Set(suspects.map(fieldOf))].slice(0, maxRounds)) {
    best = chain(best, (known) => {
      const numbers = known.numbers.filter((leaf) => fieldOf(leaf) !== field);
      return chain(attempt(schema, withNumbers(value, numbers)), (result) =>
        result.issues === undefined ? { numbers, result } : known,
      );
    });
  }
  return chain(best, ({ numbers, result }) => accept(schema, withNumbers(value, numbers), result));
}

/** The part of an issue's path that exists in the input. A pipe may have renamed the rest. */
function placeOf(value: unknown, { path = [] }: SchemaIssue): PropertyKey[] {
  const keys = Array.from(path, (segment) => (typeof segment === "object" ? segment.key : segment));
  while (keys.length > 0 && valueAt(value, keys) === undefined) keys.pop();
  return keys;
}

const keyOf = (path: readonly PropertyKey[]): string => JSON.stringify(path.map(String));
const withNumbers = (value: unknown, leaves: readonly Leaf[]): unknown =>
  replaced(value, leaves, (leaf) => Number(leaf.value));
const isBigint = (item: unknown): item is bigint => typeof item === "bigint";
const isLongNumber = (item: unknown): item is number =>
  typeof item === "number" && Math.abs(item) > Number.MAX_SAFE_INTEGER;
