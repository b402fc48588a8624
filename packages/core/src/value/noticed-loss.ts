/** The rule for all writes of a value: a write rejects a part that a reader would not get back. */
import { isDeepStrictEqual, types } from "node:util";
import { chain, type MaybePromise } from "../async/promises.ts";
import { isSameBytes } from "./bytes.ts";
import { partsIn, scalarsIn } from "./integer-probes.ts";
import type { Invalid } from "./issues.ts";
import { replaced, valueAt } from "./leaves.ts";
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
  return chain(
    firstNotRebuilt(parts, result.value, read),
    (loss) => loss ?? firstReadAsNumber(losses.filter(isBigintLoss), result.value, read),
  );
}

export function isBigintLoss({ value }: Loss): boolean {
  return typeof value === "bigint";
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

/** A schema may convert a small bigint to a number on purpose, as `z.coerce.number()` does. */
function firstReadAsNumber(bigints: readonly Loss[], output: unknown, read: Read): MaybePromise<Loss | undefined> {
  const isSmall = ({ value }: Loss): boolean => Number.isSafeInteger(Number(value));
  let delivered: Set<unknown> | undefined;
  const numbers = bigints.filter((loss) => {
    const part = valueAt(output, loss.path);
    if (part !== undefined || isSmall(loss)) return part === Number(loss.value);
    // The schema may have renamed the key.
    delivered ??= scalarsIn(output);
    return delivered.has(Number(loss.value));
  });
  const long = numbers.find((loss) => !isSmall(loss));
  if (long !== undefined || numbers.length === 0) return long;
  return chain(
    read((written) => replaced(written, numbers, ({ value }) => value)),
    (probed) => numbers.find(({ path }) => typeof partOf(probed, path) === "bigint"),
  );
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
