import { differences, fieldsOf, nearest, type ProbeResult, type Probes } from "./integer-probes.ts";
import { type Leaf, leavesOf, replaced, valueAt } from "./leaves.ts";

type Field = readonly Leaf<bigint>[];

/**
 * Passes a number wherever a schema ignores a bigint without an issue, as `z.number().catch(0)` does. A field is
 * ignored if other bigints give the same output.
 *
 * @param valid the schema's result for `input`
 */
export function* replaceIgnoredBigints<Value>(input: unknown, valid: ProbeResult<Value>): Probes<Value> {
  const suspects = leavesOf(input, (item) => typeof item === "bigint").filter(
    ({ path, value }) => ![value, String(value), Number(value)].includes(valueAt(outputOf(valid), path) as never),
  );
  if (suspects.length === 0) return valid;
  // A default such as a random id differs in every run.
  const unstable = new Set(differences(outputOf(valid), outputOf(yield input)));
  const isSame = (one: ProbeResult<Value>, other: ProbeResult<Value>): boolean =>
    other.issues === undefined && differences(outputOf(one), other.value).every((path) => unstable.has(path));
  function* ignores(value: unknown, result: ProbeResult<Value>, field: Field): Probes<Value, boolean> {
    // The nearest bigint shows whether the rounding alone would change the output.
    for (const probe of [distant, nearest]) if (!isSame(result, yield replaced(value, field, probe))) return false;
    return true;
  }
  const withNumbers = (fields: readonly Field[]): unknown =>
    replaced(input, fields.flat(), (leaf) => Number(leaf.value));

  let numbers: Field[] = [];
  for (const field of fieldsOf(suspects)) if (yield* ignores(input, valid, field)) numbers.push(field);
  if (numbers.length === 0) return valid;
  let best = yield withNumbers(numbers);
  if (isSame(valid, best)) return valid;
  // The fallback of an object also hides the fields that accept a bigint.
  for (const field of numbers) {
    const others = numbers.filter((other) => other !== field);
    const next = withNumbers(others);
    const result = yield next;
    if (result.issues !== undefined) continue;
    if (!isSame(result, best) && best.issues === undefined && (yield* ignores(next, result, field))) continue;
    [numbers, best] = [others, result];
  }
  return best.issues === undefined ? best : valid;
}

const outputOf = (result: ProbeResult<unknown>): unknown => (result.issues === undefined ? result.value : undefined);
const distant = ({ value }: Leaf<bigint>): bigint => ~value;
