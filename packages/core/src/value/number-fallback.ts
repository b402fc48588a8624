import { chain, isPromise, type MaybePromise } from "../async/promises.ts";
import { isLongNumber } from "./decoded-size.ts";
import { replaceIgnoredBigints } from "./ignored-bigints.ts";
import { keepDigits, restoreNumbers } from "./integer-outputs.ts";
import { type ProbeResult, type Probes, withNumbers } from "./integer-probes.ts";
import type { SchemaIssue } from "./issues.ts";
import { type Leaf, leavesOf, replaced, valueAt } from "./leaves.ts";
import { isBigint } from "./long-integers.ts";
import type { Schema } from "./schema.ts";

/** A schema that stops at its first issue needs one round for each integer. */
const maxRounds = 16;

/**
 * Wraps a schema, so that it receives every integer beyond 2^53 as a bigint, and a number wherever it rejects or
 * ignores that. The result never has other digits than the stored ones, except in a number.
 */
export function withNumberFallback<Value>(schema: Schema<Value>): Schema<Value> {
  const validate = (stored: unknown): MaybePromise<ProbeResult<Value>> => {
    // From 1e21, a number prints an exponent.
    const numbers = leavesOf(stored, isLongNumber).filter(({ value }) => Math.abs(value) < 1e21);
    const input = replaced(stored, numbers, ({ value }) => BigInt(String(value)));
    const integers = leavesOf(input, isBigint);
    if (integers.length === 0) return attempt(schema, input);
    const accepted = chain(attempt(schema, input), (result) =>
      result.issues === undefined ? accept(schema, input, result) : retry(schema, input, result, maxRounds),
    );
    const exact = chain(accepted, (result) => run(schema, keepDigits(integers, result)));
    return chain(exact, (result) => run(schema, restoreNumbers(numbers, result)));
  };
  return { "~standard": { validate } };
}

function attempt<Value>(schema: Schema<Value>, input: unknown): MaybePromise<ProbeResult<Value>> {
  // Arithmetic that mixes a bigint with a number throws.
  const threw = (): ProbeResult<Value> => ({ issues: [{ message: "the schema threw an error" }] });
  try {
    const result = chain(
      schema["~standard"].validate(input),
      (outcome): ProbeResult<Value> => (outcome.issues === undefined ? { value: outcome.value, input } : outcome),
    );
    return isPromise(result) ? result.then(undefined, threw) : result;
  } catch {
    return threw();
  }
}

function run<Value>(schema: Schema<Value>, probes: Probes<Value>): MaybePromise<ProbeResult<Value>> {
  const resume = (step: IteratorResult<unknown, ProbeResult<Value>>): MaybePromise<ProbeResult<Value>> =>
    step.done === true ? step.value : chain(attempt(schema, step.value), (result) => resume(probes.next(result)));
  return resume(probes.next());
}

/** A valid result may still come from a fallback that has replaced a bigint. */
function accept<Value>(
  schema: Schema<Value>,
  value: unknown,
  valid: ProbeResult<Value>,
): MaybePromise<ProbeResult<Value>> {
  return run(schema, replaceIgnoredBigints(value, valid));
}

function retry<Value>(
  schema: Schema<Value>,
  value: unknown,
  failed: { readonly issues: readonly SchemaIssue[] },
  rounds: number,
): MaybePromise<ProbeResult<Value>> {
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
  valid: ProbeResult<Value>,
): MaybePromise<ProbeResult<Value>> {
  const fieldOf = ({ path }: Leaf): string => keyOf(path.filter((key) => typeof key !== "number"));
  let best: MaybePromise<{ numbers: readonly Leaf[]; result: ProbeResult<Value> }> = {
    numbers: suspects,
    result: valid,
  };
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
