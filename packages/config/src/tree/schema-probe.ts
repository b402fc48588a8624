import { isDeepStrictEqual } from "node:util";
import { copyOf, type DecodeResult, isRecord, type MaybePromise } from "@quorate/core/internal";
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

/** A default that is a random choice of two passes this many rounds in one of four billion cases. */
const rounds = 16;

/**
 * Finds an unreadable znode that overrides a key on which the schema's output depends, under whatever name. A Standard
 * Schema does not list its keys, so this validates the input again without the key. It never invents a value, because a
 * schema may act on one, as by reading a file. So it misses a renamed key that no readable layer or `default` has, and
 * one for which the schema's own default gives the same output.
 */
export function findKeyInUse(
  keys: readonly UnreadableKey[],
  validation: Validation,
): Promise<UnreadableKey | undefined> {
  return bisect(
    keys.filter(({ key }) => hasKey(validation.input, key)),
    validation,
  );
}

/** Any number of keys that the schema strips is tested together. */
async function bisect(keys: readonly UnreadableKey[], validation: Validation): Promise<UnreadableKey | undefined> {
  if (keys.length === 0 || !(await dependsOn(keys, validation))) return undefined;
  if (keys.length === 1) return keys[0];
  const half = keys.length >> 1;
  return (await bisect(keys.slice(0, half), validation)) ?? bisect(keys.slice(half), validation);
}

/** Whether a part of the output is the same in every round with the keys, and differs in every round without them. */
async function dependsOn(keys: readonly UnreadableKey[], { input, output, validate }: Validation): Promise<boolean> {
  const reduced = copyOf(input);
  for (const { key } of keys) removeKey(reduced, key);
  const isKept = (path: readonly string[], other: unknown): boolean =>
    isDeepStrictEqual(path.reduce(valueOfKey, output), path.reduce(valueOfKey, other));
  let paths = leafPaths(output);
  for (let round = 0; round < rounds; round++) {
    const without = await validate(copyOf(reduced));
    if (without.kind !== "value") return true;
    paths = paths.filter((path) => !isKept(path, without.value));
    if (paths.length === 0) return false;
    const repeated = await validate(copyOf(input));
    paths = paths.filter((path) => repeated.kind === "value" && isKept(path, repeated.value));
    if (paths.length === 0) return false;
  }
  return true;
}

function leafPaths(value: unknown): string[][] {
  if (!isRecord(value)) return [[]];
  return Object.keys(value).flatMap((key) => leafPaths(value[key]).map((path) => [key, ...path]));
}

/** Removes every spelling of the key. An array or an instance on the way is removed as a whole. */
function removeKey(target: unknown, [level, ...rest]: KeyPattern): void {
  if (level === undefined || !isRecord(target)) return;
  for (const name of Object.keys(target).filter((key) => level.matches(key) && hasKey(target[key], rest))) {
    if (rest.length > 0 && isRecord(target[name])) removeKey(target[name], rest);
    else Reflect.deleteProperty(target, name);
  }
}
