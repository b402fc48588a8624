/**
 * A string of a schema's output that is not stored may be a secret. The schema cannot be inspected, so these checks
 * tell a secret from a default by how the schema reads variants of the document.
 *
 * @module
 */
import { type DecodeResult, define, isRecord, isReference, partsOf, treeOf } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { isSame, member, valueAt } from "../same.ts";
import { type DraftPart, normalizedScalar, type Update } from "./sources.ts";

type Read = (document: unknown) => Promise<DecodeResult<unknown>>;

/** No schema returns this string, unless it has read it. */
export const marker = "quorate-marker";

/** Each probe costs a validation of the whole document. */
export const maxProbes = 100;

/** The strings of a schema's output that are not stored. */
export interface SchemaStrings {
  /** Those that the schema has made of another stored value, such as a secret of its name, with their stored paths. */
  readonly converted: ReadonlyMap<unknown, readonly Path[]>;
  /** Those at keys without a stored value: defaults, and what the schema derives from other keys. */
  readonly added: ReadonlySet<unknown>;
  /** The added strings that the callback has read. */
  readonly read: ReadonlySet<unknown>;
  /** The `urlParts()` that the schema has inserted into a stored string. */
  readonly inserted: ReadonlySet<string>;
}

export function schemaStrings({ root, readValues }: Update): SchemaStrings {
  const [converted, added, inserted] = [new Map<string, Path[]>(), new Set<string>(), new Set<string>()];
  /** @param around the stored scalar from which the schema has made an object or a list around this value */
  const note = (stored: unknown, output: unknown, around: string | undefined, path: Path): void => {
    if (output === stored || output === "") return;
    if (typeof stored === "string") {
      const known = urlParts(stored);
      for (const part of urlParts(output)) if (!known.includes(part) && !stored.includes(part)) inserted.add(part);
    }
    if (typeof output !== "string") return;
    const text = normalizedScalar(output);
    if (around === undefined && (stored === undefined || stored === null)) added.add(output);
    else if (around === undefined ? normalizedScalar(stored) !== text : !around.includes(text)) {
      if (converted.get(output)?.push(path) === undefined) converted.set(output, [path]);
    }
  };
  const visit = ({ stored, output, items, members }: DraftPart, outer: string | undefined, path: Path): void => {
    if (stored === output) return;
    note(stored, output, outer, path);
    const around = typeof stored === "string" ? normalizedScalar(stored) : outer;
    for (const [key, part] of members ?? items.entries()) visit(part, around, [...path, part.index ?? key]);
    if (!isRecord(output) && !(isRecord(stored) && isReference(output))) return;
    for (const [key, item] of Object.entries(output))
      if (members?.has(key) !== true) note(member(stored, key), item, around, [...path, key]);
  };
  visit(root, undefined, []);
  return { converted, added, inserted, read: new Set(stringsIn([...readValues])) };
}

export function stringsIn(value: unknown): string[] {
  const parts = isReference(value) ? [...partsOf(value).keys()].filter(isReference) : [[value]];
  return parts.flatMap((part): unknown[] => Object.values(part)).filter((item) => typeof item === "string");
}

/** The parts of a URL, or of its text, that may be a credential. */
export function urlParts(value: unknown): string[] {
  const url = typeof value === "string" && value.includes("://") && URL.canParse(value) ? new URL(value) : value;
  if (!(url instanceof URL)) return [];
  return [url.username, url.password, ...url.pathname.split("/"), ...url.searchParams.values()].filter(Boolean);
}

/** Whether the schema returns the string for an unknown string and for null, as `.catch()` does. */
export async function isFallback(read: Read, root: DraftPart, text: string, paths: readonly Path[]): Promise<boolean> {
  const count = (output: unknown): number => stringsIn(output).filter((each) => each === text).length;
  for (const replacement of [marker, null]) {
    const result = await read(withValue(root.stored, paths, replacement));
    if (result.kind !== "value" || count(result.value) < count(root.output)) return false;
  }
  return true;
}

/** Whether the key's default depends on another string of its object, as in `password ?? resolve(name)`. */
export async function dependsOnSibling(read: Read, document: unknown, path: Path): Promise<boolean> {
  const parent = path.slice(0, -1);
  const object = valueAt(document, parent);
  if (!isRecord(object)) return false;
  const without = withValue(document, [path], undefined);
  const hasValue = (result: DecodeResult<unknown>, value: unknown): boolean =>
    result.kind === "value" && isSame(valueAt(result.value, path), value, "visible");
  const first = await read(without);
  if (first.kind !== "value") return false;
  const value = valueAt(first.value, path);
  // A generated default differs each time.
  if (!hasValue(await read(without), value)) return false;
  const siblings = Object.keys(object).filter((key) => key !== path.at(-1) && typeof object[key] === "string");
  for (const key of siblings.slice(0, maxProbes)) {
    const marked = (base: unknown): ReturnType<Read> => read(withValue(base, [[...parent, key]], marker));
    // The marker itself may be invalid, as in an enum.
    if (!hasValue(await marked(without), value) && (await marked(document)).kind === "value") return true;
  }
  return false;
}

/** A copy of the document with the value at each of the paths. Undefined removes a key. */
export function withValue(document: unknown, paths: readonly Path[], value: unknown): unknown {
  const holder = { document: treeOf(document, (leaf) => leaf) };
  for (const path of paths) {
    const parent = valueAt(holder, ["document", ...path].slice(0, -1));
    if (!isReference(parent)) continue;
    const key = String(path.at(-1) ?? "document");
    if (value === undefined) Reflect.deleteProperty(parent, key);
    else define(parent, key, value);
  }
  return holder.document;
}
