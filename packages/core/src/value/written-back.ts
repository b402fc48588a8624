import { types } from "node:util";
import type { ValueIssue } from "./issues.ts";
import { define, isRecord, isReference, isShared, isUrl } from "./values.ts";

/** Remembers the stored strings that one schema has made instances from, such as a wrapper that hides a password. */
export class SourceTexts {
  readonly #sources = new WeakMap<object, { readonly text: string; readonly state: string | undefined }>();
  #isEmpty = true;

  /** Skips lists, whose items the schema may have sorted or filtered. */
  record(output: unknown, stored: unknown): void {
    if (!isReference(output) || output === stored) return;
    if (typeof stored === "string" && isInstance(output)) {
      this.#sources.set(output, { text: stored, state: stateOf(output) });
      this.#isEmpty = false;
    } else if (isRecord(output) && isRecord(stored)) {
      for (const key of Object.keys(stored))
        this.record(Object.getOwnPropertyDescriptor(output, key)?.value, stored[key]);
    }
  }

  /** Returns the value with the stored string in the place of each such instance that has not changed. */
  restore(value: unknown, around: Set<object> = new Set()): unknown {
    if (this.#isEmpty || !isReference(value) || around.has(value)) return value;
    const source = this.#sources.get(value);
    if (source !== undefined)
      return source.state !== undefined && source.state === stateOf(value) ? source.text : value;
    if (!isRecord(value) && (!Array.isArray(value) || isShared(value))) return value;
    around.add(value);
    const copy = Array.isArray(value) ? [] : {};
    for (const [key, item] of Object.entries(value)) define(copy, key, this.restore(item, around));
    around.delete(value);
    return copy;
  }
}

/**
 * Finds a part of the schema's current output in a value that is about to replace the stored one, if readers would get
 * something else for it. The items of a list are compared as a set, because they may have moved.
 *
 * @param readBack what readers would get for `given`
 * @param current reads the stored value and the schema's output for it
 */
export async function findWrittenBack(
  given: unknown,
  readBack: unknown,
  current: () => Promise<{ readonly stored: unknown; readonly output: unknown } | undefined>,
): Promise<ValueIssue | undefined> {
  const suspects = changedLeaves([{ value: given, path: [] }], [readBack], []);
  const now = suspects.length === 0 ? undefined : await current();
  if (now === undefined) return undefined;
  for (const { keys, parts } of suspects) {
    const [outputs, stored] = [leavesOf(valuesAt(now.output, keys)), leavesOf(valuesAt(now.stored, keys))];
    const found = parts.find(({ value }) => {
      const isStored =
        stored.has(leafOf(value)) || (isOpaque(value) && (stored.size === 0 || stored.has(jsonOf(value))));
      return outputs.has(leafOf(value)) && !isStored;
    });
    if (found !== undefined) return { path: found.path, message };
  }
  return undefined;
}

const message = "is the schema's output and would be converted again; to change other keys, use edit()";

interface Part {
  readonly value: unknown;
  readonly path: readonly PropertyKey[];
}

/** A key of an object, or undefined for every item of a list. */
type Key = string | undefined;

/** The leaves that may be read back as something else, grouped by their keys. */
function changedLeaves(
  given: readonly Part[],
  readBack: readonly unknown[],
  keys: readonly Key[],
): { readonly keys: readonly Key[]; readonly parts: readonly Part[] }[] {
  const leaves = leavesOf(readBack);
  const parts: Part[] = [];
  const children = new Map<Key, Part[]>();
  const add = (key: Key, part: Part): void => void (children.get(key)?.push(part) ?? children.set(key, [part]));
  for (const { value, path } of given) {
    if (Array.isArray(value)) value.forEach((item, at) => add(undefined, { value: item, path: [...path, at] }));
    else if (isRecord(value))
      for (const key of Object.keys(value)) add(key, { value: value[key], path: [...path, key] });
    else if (value !== undefined && (isOpaque(value) || !leaves.has(leafOf(value)))) parts.push({ value, path });
  }
  const readChildren = new Map<Key, unknown[]>();
  for (const value of readBack) {
    const entries = Array.isArray(value)
      ? value.map((item) => [undefined, item] as const)
      : isRecord(value)
        ? Object.entries(value)
        : [];
    for (const [key, item] of entries) void (readChildren.get(key)?.push(item) ?? readChildren.set(key, [item]));
  }
  // Where readers get nothing, a key is stripped and not converted.
  const below = [...children].flatMap(([key, inner]) => {
    const read = readChildren.get(key);
    return read === undefined ? [] : changedLeaves(inner, read, [...keys, key]);
  });
  return parts.length === 0 ? below : [{ keys, parts }, ...below];
}

function valuesAt(root: unknown, keys: readonly Key[]): unknown[] {
  const step = (value: unknown, key: Key): unknown[] => {
    if (key === undefined) return Array.isArray(value) ? value : [];
    return isRecord(value) && Object.hasOwn(value, key) ? [value[key]] : [];
  };
  return keys.reduce<unknown[]>((values, key) => values.flatMap((value) => step(value, key)), [root]);
}

function leavesOf(values: readonly unknown[]): Set<unknown> {
  return new Set(values.filter((value) => !Array.isArray(value) && !isRecord(value)).map(leafOf));
}

/** Equal for equal leaves. */
function leafOf(value: unknown): unknown {
  if (isReference(value)) return `object ${stateOf(value)}`;
  return typeof value === "string" ? JSON.stringify(value) : value;
}

/** Whether the instance is written as a string and has only private state, which a comparison cannot see. */
function isOpaque(value: unknown): boolean {
  return isInstance(value) && Object.keys(value).length === 0 && jsonOf(value)?.startsWith('"') === true;
}

/** Excludes the built-in classes that are written whole, or whose changes `stateOf()` cannot see. */
function isInstance(value: unknown): value is object {
  if (!isReference(value) || !isShared(value) || isUrl(value)) return false;
  return !(types.isMap(value) || types.isSet(value) || types.isDate(value) || ArrayBuffer.isView(value));
}

function stateOf(instance: object): string | undefined {
  return jsonOf([instance, Object.values(instance)]);
}

function jsonOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return undefined;
  }
}
