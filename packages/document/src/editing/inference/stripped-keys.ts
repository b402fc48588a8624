/**
 * The draft has the keys that the schema strips, but the callback's author may not know them. These checks reject a
 * change that would drop or duplicate them.
 *
 * @module
 */
import { inspect } from "node:util";
import { isRecord, isReference } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { UnknownFormError } from "../errors.ts";
import { type Members, member, valueAt } from "../same.ts";
import { Column } from "./conversions.ts";
import type { DraftPart, Update } from "./sources.ts";

/** Whether a new object lacks a key that the schema strips from the object that it replaces. */
export function lacksStrippedKey({ stored, output }: DraftPart, next: Members): boolean {
  if (!isRecord(stored) || !isRecord(output)) return false;
  return Object.keys(stored).some((key) => member(output, key) === undefined && !Object.hasOwn(next, key));
}

/**
 * Rejects if more objects have a stripped key's value than before, as when one item is the template of another.
 *
 * @param output the schema's output for the merged document
 * @throws UnknownFormError
 */
export function assertNoStrippedKeyCopied({ root, next, byDraft }: Update, output: unknown): void {
  if (root.shown === root.output) return;
  /** For each stripped key and value, the number of objects that may still have it. */
  const allowed = new Map<string, Map<unknown, number>>();
  for (const { stored, strippedKeys } of byDraft.values()) {
    for (const key of strippedKeys) {
      const [counts, value] = [allowed.get(key) ?? new Map<unknown, number>(), comparable(member(stored, key))];
      allowed.set(key, counts.set(value, (counts.get(value) ?? 0) + 1));
    }
  }
  const read = new Column([output]);
  // Only some members of a union may know the key.
  const isRead = (path: Path, key: string): boolean => {
    const object = valueAt(output, path);
    return isRecord(object) ? Object.hasOwn(object, key) : !read.at([...path, key]).isEmpty;
  };
  const count = (object: Members, key: string, path: Path): void => {
    const counts = allowed.get(key);
    if (counts === undefined) return;
    const source = byDraft.get(object);
    // In another object, the schema may know a key of the same name.
    const isStripped =
      source !== undefined && member(source.shown, key) !== undefined
        ? source.strippedKeys.includes(key)
        : !isRead(path, key);
    const value = comparable(object[key]);
    const left = isStripped ? counts.get(value) : undefined;
    if (left === 0) throw new UnknownFormError("would put keys that the schema strips in two places", path);
    if (left !== undefined) counts.set(value, left - 1);
  };
  const visit = (value: unknown, path: Path): void => {
    if (Array.isArray(value)) for (const [index, item] of value.entries()) visit(item, [...path, index]);
    if (!isRecord(value)) return;
    for (const key of Object.keys(value)) {
      count(value, key, path);
      if (isReference(value[key])) visit(value[key], [...path, key]);
    }
  };
  visit(next, []);
}

const whole = { depth: null, maxArrayLength: null, maxStringLength: null, breakLength: Infinity };
const comparable = (value: unknown): unknown => (isReference(value) ? inspect(value, whole) : value);
