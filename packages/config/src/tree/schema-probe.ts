import { isDeepStrictEqual } from "node:util";
import { copyOf, type DecodeResult, define, isRecord, type MaybePromise } from "@quorate/core/internal";
import { hasKey, type KeyPattern, valueOfKey } from "./layers.ts";

/** A znode that a tree leaves out, because it has never been readable. */
export interface UnreadableKey {
  readonly path: string;
  readonly key: KeyPattern;
}

/** One validation that has succeeded. */
interface Validation {
  readonly input: unknown;
  readonly output: unknown;
  validate(input: unknown): MaybePromise<DecodeResult<unknown>>;
}

/** Two of each scalar type, because one may equal the schema's default. */
const trialValues = ["1", "2", 1, 2, true, false, []];

/**
 * Finds an unreadable znode on which the schema's output depends, under whatever name. A Standard Schema does not list
 * its keys, so this validates the input again with trial values at the znodes' keys.
 */
export async function findKeyInUse(
  keys: readonly UnreadableKey[],
  validation: Validation,
): Promise<UnreadableKey | undefined> {
  for (const trial of trialValues) {
    const found = await findWithTrial(keys, trial, validation);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Bisects, so that any number of keys that the schema strips costs one validation. */
async function findWithTrial(
  keys: readonly UnreadableKey[],
  trial: unknown,
  validation: Validation,
): Promise<UnreadableKey | undefined> {
  const { input, output, validate } = validation;
  const tried = copyOf(input);
  for (const { key } of keys) setKey(tried, key, copyOf(trial));
  const result = await validate(tried);
  if (result.kind === "value" && !isOverridden(output, result.value, output)) return undefined;
  if (keys.length > 1) {
    const half = keys.length >> 1;
    const found = await findWithTrial(keys.slice(0, half), trial, validation);
    return found ?? findWithTrial(keys.slice(half), trial, validation);
  }
  const [only] = keys as [UnreadableKey];
  // A schema also rejects a key that is unknown or optional, for which the output has nothing.
  if (result.kind !== "value") return hasKey(input, only.key) ? only : undefined;
  const repeated = await validate(copyOf(input));
  return repeated.kind === "value" && isOverridden(output, result.value, repeated.value) ? only : undefined;
}

/**
 * Whether a part of `output` differs in `tried`. Added keys do not count.
 *
 * @param repeated another output for the same input. A part that differs there is generated, such as a random id.
 */
function isOverridden(output: unknown, tried: unknown, repeated: unknown): boolean {
  if (!isRecord(output))
    return output !== undefined && !isDeepStrictEqual(output, tried) && isDeepStrictEqual(output, repeated);
  return Object.keys(output).some((key) =>
    isOverridden(output[key], valueOfKey(tried, key), valueOfKey(repeated, key)),
  );
}

/** Sets every spelling of the key. An array or an instance on the way is replaced as a whole. */
function setKey(target: unknown, [level, ...rest]: KeyPattern, value: unknown): unknown {
  if (level === undefined) return value;
  const record = isRecord(target) ? target : {};
  const names = Object.keys(record).filter((key) => level.matches(key));
  for (const name of names.length > 0 ? names : [level.name])
    define(record, name, setKey(valueOfKey(record, name), rest, value));
  return record;
}
