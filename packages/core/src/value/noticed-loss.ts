/** The rule for all writes of a value: a write rejects a part that a reader would not get back. */
import { isDeepStrictEqual, types } from "node:util";
import { chain, type MaybePromise } from "../async/promises.ts";
import { isSameBytes } from "./bytes.ts";
import { boxed, fieldsOf, partsIn, scalarsIn } from "./integer-probes.ts";
import type { Invalid } from "./issues.ts";
import { type Leaf, replaced, valueAt } from "./leaves.ts";
import { isRounded } from "./long-integers.ts";
import { isCollection, type Loss } from "./losses.ts";

type Reading = { readonly kind: "value"; readonly value: unknown } | { readonly kind: "missing" } | Invalid;

/** Returns what a reader gets for a changed copy of the written value. */
type Read = (change: (written: unknown) => unknown) => MaybePromise<Reading>;

/**
 * The first loss that a reader would notice. For an invalid value, only a loss that explains an issue. Synchronous if
 * `read` is.
 *
 * @param result what a reader gets for the written value
 */
export function noticedLoss(losses: readonly Loss[], result: Reading, read: Read): MaybePromise<Loss | undefined> {
  const parts = losses.filter((loss) => !isBigintLoss(loss));
  if (result.kind === "missing") return parts[0];
  if (result.kind === "invalid") {
    return parts.find(({ path }) =>
      result.issues.some((issue) => path.every((key, index) => key === issue.path[index])),
    );
  }
  const bigints = losses.filter(isBigintLoss);
  const lost = chain(
    firstNotRebuilt(parts, result.value, read),
    (loss) => loss ?? firstReadAsNumber(bigints, result.value, read),
  );
  return chain(lost, (loss) => loss ?? firstLeftOpen(bigints, result.value, read));
}

type BigintLoss = Loss & Leaf<bigint>;

export function isBigintLoss(loss: Loss): loss is BigintLoss {
  return typeof loss.value === "bigint";
}

/** A schema may derive a key from others, rebuild bytes under any key, or turn null back into Infinity. */
function firstNotRebuilt(losses: readonly Loss[], output: unknown, read: Read): MaybePromise<Loss | undefined> {
  const isRestored = ({ path, value }: Loss): boolean =>
    types.isUint8Array(value)
      ? partsIn(output).some((part) => isEqual(part, value))
      : (path.length === 0 || isComparable(value)) && isEqual(valueAt(output, path), value);
  const open = losses.filter((loss) => !isRestored(loss));
  if (open.length === 0) return undefined;
  // A key that the schema derives does not depend on what is stored under it.
  return chain(
    read((written) => replaced(written, open, () => "probe")),
    (probed) =>
      open.find(({ path, value }) => {
        const [part, probedPart] = [valueAt(output, path), partOf(probed, path)];
        if (!isSameType(part, value) || !isSameType(probedPart, value)) return true;
        return isComparable(value) && !isEqual(part, probedPart);
      }),
  );
}

/** A union of bigint and number delivers a small bigint as a number, and every other one as a bigint. */
function firstReadAsNumber(bigints: readonly Loss[], output: unknown, read: Read): MaybePromise<Loss | undefined> {
  const isSmall = ({ value }: Loss): boolean => Number.isSafeInteger(Number(value));
  const isInPlace = ({ path }: Loss): boolean => valueAt(output, path) !== undefined;
  let delivered: Set<unknown> | undefined;
  const numbers = bigints.filter((loss) => {
    if (isInPlace(loss)) return valueAt(output, loss.path) === Number(loss.value);
    // The schema may have renamed the key.
    delivered ??= scalarsIn(output);
    return delivered.has(Number(loss.value));
  });
  const long = numbers.find((loss) => !isSmall(loss));
  if (long !== undefined || numbers.length === 0) return long;
  return chain(
    read((written) => replaced(written, numbers, ({ value }) => value)),
    (probed) => {
      const kept = scalarsIn(partOf(probed, []));
      const lost = numbers.filter((loss) =>
        isInPlace(loss) ? typeof partOf(probed, loss.path) !== "bigint" : !kept.has(loss.value),
      );
      return lost.find(isInPlace) ?? firstRenamed(lost, read);
    },
  );
}

/** If a number is still delivered without its key, the schema strips that key, and another one has the same number. */
function firstRenamed(numbers: readonly Loss[], read: Read): MaybePromise<Loss | undefined> {
  if (numbers.length === 0) return undefined;
  return chain(
    read((written) => replaced(written, numbers, () => undefined)),
    (probed) => {
      const delivered = scalarsIn(partOf(probed, []));
      return numbers.find(({ value }) => !delivered.has(Number(value)));
    },
  );
}

/**
 * In a part that the schema leaves open, a few ids would arrive as numbers. All are rejected, so that a test with any id
 * shows the problem.
 */
function firstLeftOpen(bigints: readonly BigintLoss[], output: unknown, read: Read): MaybePromise<Loss | undefined> {
  const isConverted = ({ path, value }: BigintLoss): boolean => {
    const part = valueAt(output, path);
    return typeof part === "string" || (part === value && !isRounded(value));
  };
  const probe = (field: readonly BigintLoss[]): MaybePromise<Loss | undefined> =>
    chain(
      read((written) => replaced(written, field, boxed)),
      (probed) => {
        const boxes = partsIn(partOf(probed, [])).filter((part) => types.isBigIntObject(part));
        const delivered = new Set(boxes.map(String));
        return field.find(({ value }) => delivered.has(String(value)));
      },
    );
  let found: MaybePromise<Loss | undefined>;
  for (const field of fieldsOf(bigints.filter((loss) => !isConverted(loss))))
    found = chain(found, (loss) => loss ?? probe(field));
  return found;
}

function partOf(result: Reading, path: readonly PropertyKey[]): unknown {
  return result.kind === "value" ? valueAt(result.value, path) : undefined;
}

function isComparable(value: unknown): boolean {
  return typeof value === "number" || ArrayBuffer.isView(value) || isCollection(value) || types.isRegExp(value);
}

function isEqual(one: unknown, other: unknown): boolean {
  return types.isUint8Array(one) && types.isUint8Array(other) ? isSameBytes(one, other) : isDeepStrictEqual(one, other);
}

/** Compares names, because a schema may run in another realm. */
function isSameType(one: unknown, other: unknown): boolean {
  return one !== undefined && one !== null && one.constructor?.name === (other as object).constructor?.name;
}
