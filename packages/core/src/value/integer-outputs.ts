/** Corrects a schema's valid result, so that an integer beyond 2^53 arrives as it was stored. */
import {
  boxed,
  differences,
  fieldsOf,
  nearest,
  type ProbeResult,
  type Probes,
  scalarsIn,
  withNumbers,
} from "./integer-probes.ts";
import { type Leaf, replaced, valueAt } from "./leaves.ts";
import { isRounded } from "./long-integers.ts";

const roundedIssue =
  "is an integer beyond 2^53, which the schema would round; use z.coerce.string() or z.coerce.bigint()";

/**
 * Only a schema that wants a number may receive a rounded one. If it rejects just the stored digits, the value is
 * invalid. If it turns the number into a string or a bigint, it receives the digits as a string, or the value is invalid.
 *
 * @param integers the stored integers
 */
export function* keepDigits<Value>(integers: readonly Leaf<bigint>[], result: ProbeResult<Value>): Probes<Value> {
  if (result.issues !== undefined) return result;
  const { input } = result;
  const rounded = integers.filter(({ path, value }) => typeof valueAt(input, path) === "number" && isRounded(value));
  if (rounded.length === 0) return result;
  for (const field of fieldsOf(rounded)) {
    if ((yield replaced(input, field, nearest)).issues !== undefined) continue;
    const exact = yield replaced(input, field, ({ value }) => value);
    if (exact.issues !== undefined) return exact;
  }
  let best = result;
  for (const field of fieldsOf(misspelledIn(result.value, input, rounded))) {
    const next = yield replaced(best.input, field, ({ value }) => String(value));
    if (next.issues === undefined) best = next;
  }
  const misspelled = misspelledIn(best.value, input, rounded);
  return misspelled.length === 0 ? best : { issues: misspelled.map(({ path }) => ({ message: roundedIssue, path })) };
}

/** The integers whose rounding appears in a string or a bigint that the schema has made. */
function misspelledIn(output: unknown, input: unknown, rounded: readonly Leaf<bigint>[]): Leaf<bigint>[] {
  const digitsIn = (scalars: readonly unknown[]): string[] =>
    scalars.flatMap((scalar) => (typeof scalar === "number" ? [] : (String(scalar).match(/\d[\d.e+]{3,}\d/g) ?? [])));
  const made = new Set(digitsIn([...scalarsIn(output)]));
  for (const stored of digitsIn([...scalarsIn(input), ...rounded.map(({ value }) => value)])) made.delete(stored);
  return rounded.filter((leaf) =>
    [Number(leaf.value), nearest(leaf)].some((rounding) => made.has(String(rounding).replace("-", ""))),
  );
}

/** Bounds the validations for a schema that wants a bigint in many fields. */
const maxProbes = 32;

/**
 * Passes a number again for a part that the schema leaves open, as `z.unknown()` does, so that it is read as without a
 * schema. A union that names bigint is not open.
 *
 * @param numbers the stored numbers that the schema has received as bigints
 */
export function* restoreNumbers<Value>(numbers: readonly Leaf<number>[], result: ProbeResult<Value>): Probes<Value> {
  if (result.issues !== undefined || numbers.length === 0) return result;
  const delivered = scalarsIn(result.value);
  const suspects = numbers.filter(({ path }) => {
    const given = valueAt(result.input, path);
    return typeof given === "bigint" && delivered.has(given);
  });
  if (suspects.length === 0) return result;
  // A default such as a random id differs in every run.
  const again = yield result.input;
  const unstable = new Set(again.issues === undefined ? differences(result.value, again.value) : []);
  const isUnchanged = (next: ProbeResult<Value>): boolean =>
    next.issues === undefined && differences(result.value, next.value).every((path) => unstable.has(path));
  let best: ProbeResult<Value> = result;
  let { input } = result;
  const groups = [fieldsOf(suspects, Infinity)];
  for (const [index, fields] of groups.entries()) {
    if (index === maxProbes) break;
    const restored = withNumbers(input, fields.flat());
    const next: ProbeResult<Value> = yield restored;
    const half = fields.length >> 1;
    if (isUnchanged(next) && isUnchanged(yield replaced(input, fields.flat(), boxed))) [best, input] = [next, restored];
    else if (half > 0) groups.push(fields.slice(0, half), fields.slice(half));
  }
  return best;
}
