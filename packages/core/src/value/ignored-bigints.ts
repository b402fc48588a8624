import { isDeepStrictEqual } from "node:util";
import { type Leaf, leavesOf, replaced, valueAt } from "./leaves.ts";
import { groupBy, isRecord } from "./values.ts";

type Outcome = { readonly value: unknown; readonly issues?: undefined } | { readonly issues: readonly unknown[] };
type Field = readonly Leaf<bigint>[];

/** Further fields are tried together, which bounds the number of validations. */
const maxFields = 16;

/**
 * Passes a number wherever a schema ignores a bigint without an issue, as `z.number().catch(0)` does. A field is
 * ignored if other bigints give the same output. Yields each input to validate, and returns the result to deliver.
 *
 * @param valid the schema's result for `input`
 */
export function* replaceIgnoredBigints<Result extends Outcome>(
  input: unknown,
  valid: Result,
): Generator<unknown, Result, Result> {
  const suspects = leavesOf(input, (item) => typeof item === "bigint").filter(
    ({ path, value }) => ![value, String(value), Number(value)].includes(valueAt(outputOf(valid), path) as never),
  );
  if (suspects.length === 0) return valid;
  // A default such as a random id differs in every run.
  const unstable = new Set(differences(outputOf(valid), outputOf(yield input)));
  const isSame = (one: Result, other: Result): boolean =>
    other.issues === undefined && differences(outputOf(one), other.value).every((path) => unstable.has(path));
  function* ignores(value: unknown, result: Result, field: Field): Generator<unknown, boolean, Result> {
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

const outputOf = (result: Outcome): unknown => (result.issues === undefined ? result.value : undefined);
const distant = ({ value }: Leaf<bigint>): bigint => ~value;
/** Shows whether the rounding alone would change the output. */
const nearest = ({ value }: Leaf<bigint>): bigint => (Number.isFinite(Number(value)) ? BigInt(Number(value)) : value);

/** The same key of all list items is one field. */
function fieldsOf(leaves: Field): Field[] {
  const fields = [
    ...groupBy(leaves, ({ path }) => JSON.stringify(path.filter((key) => typeof key === "string"))).values(),
  ];
  return fields.length > maxFields ? [...fields.slice(0, maxFields), fields.slice(maxFields).flat()] : fields;
}

/** The paths at which two outputs differ. */
function differences(one: unknown, other: unknown, path = "", seen = new Set<unknown>()): string[] {
  const areAlike = (isRecord(one) && isRecord(other)) || (Array.isArray(one) && Array.isArray(other));
  if (!areAlike || seen.has(one)) return isDeepStrictEqual(one, other) ? [] : [path];
  seen.add(one);
  return [...new Set([...Object.keys(one), ...Object.keys(other)])].flatMap((key) =>
    differences(valueAt(one, [key]), valueAt(other, [key]), `${path}/${key}`, seen),
  );
}
