import { isDeepStrictEqual, types } from "node:util";
import { isPromise } from "../async/promises.ts";
import { isPlainObject } from "../runtime/realm.ts";
import { partsOf } from "./draft.ts";
import type { ValueIssue } from "./issues.ts";

export const promiseIssue = "is a promise; await it first";
const collectionIssue =
  "is a Map or a Set, which the codec would write without its entries; convert it to its stored form, such as an object";

type Collection = Map<unknown, unknown> | Set<unknown>;

/** Other forms of a value. */
export interface Forms {
  /** What the codec decodes after it has encoded the value. */
  readonly written: unknown;
  /** What the codec decodes from the data that the value replaces. */
  readonly stored: unknown;
  /** Values from before an update's change, such as its draft. A `set()` has none, so nothing counts as added. */
  readonly known?: readonly unknown[] | undefined;
}

/**
 * Explains what is lost if a codec writes this value as an empty object. A promise, a Map and other built-in objects,
 * such as a `Response`, do not keep their content in fields. Returns undefined for any other value, and for an empty
 * collection.
 */
export function issueIfWrittenEmpty(value: unknown): string | undefined {
  if (!isObject(value) || "toJSON" in value) return undefined;
  if (isPromise(value)) return promiseIssue;
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (type === "Object" || (value as Partial<Iterable<unknown>>)[Symbol.iterator]?.().next().done) return undefined;
  return isCollection(value) ? collectionIssue : `is of type ${type}, which the codec would write without its content`;
}

/** A cheap test before the forms are decoded. */
export function mayDropEntries(value: unknown): boolean {
  return [...partsOf(value).keys()].some((part) => isCollection(part) || isPromise(part));
}

/**
 * JSON writes a Map, a Set or a promise as `{}`. That is harmless for one that a schema derives, so this finds only
 * the first that replaces stored content, or has new content.
 */
export function findDroppedEntries(value: unknown, { written, stored, known }: Forms): ValueIssue | undefined {
  if (!isObject(value) || !isObject(written)) return undefined;
  if (isPromise(value) && !("toJSON" in value) && isPlainObject(written) && !hasContent(written)) {
    return isAddedPromise(known) || hasContent(stored) ? { path: [], message: promiseIssue } : undefined;
  }
  if (isCollection(value)) {
    if (value.size === 0 || hasContent(written) || !(isPlainObject(written) || isCollection(written))) return undefined;
    return isAddedCollection(value, known) || hasContent(stored) ? { path: [], message: collectionIssue } : undefined;
  }
  // An item may have moved, so it is compared with the keys that have entries in any stored item.
  const items = Array.isArray(stored) && Array.isArray(value) ? stored.filter(isObject).filter(isPlainObject) : [];
  const anyItem = Object.fromEntries(items.flatMap(Object.entries).filter(([, part]) => hasContent(part)));
  for (const key of ArrayBuffer.isView(written) ? [] : Object.keys(written)) {
    const at = (form: unknown): unknown => Object.getOwnPropertyDescriptor(Object(form), key)?.value;
    const replaced = items.length > 0 && !isCollection(at(value)) ? anyItem : at(stored);
    const issue = findDroppedEntries(at(value), { written: at(written), stored: replaced, known: known?.map(at) });
    if (issue !== undefined) return { ...issue, path: [Array.isArray(value) ? Number(key) : key, ...issue.path] };
  }
  return undefined;
}

function isAddedPromise(known: Forms["known"]): boolean {
  return known !== undefined && !known.some(isPromise);
}

function isAddedCollection(value: Collection, known: Forms["known"]): boolean {
  return known !== undefined && !known.some((other) => isCollection(other) && isSubset(value, other));
}

function isCollection(value: unknown): value is Collection {
  return types.isMap(value) || types.isSet(value);
}

/** An entry whose key is an object is a copy, so it is only counted. */
function isSubset(some: Collection, all: Collection): boolean {
  const has = ([key, item]: [unknown, unknown]): boolean =>
    typeof key === "object" || (all.has(key) && (!("get" in all) || isDeepStrictEqual(all.get(key), item)));
  return some.size <= all.size && [...some.entries()].every(has);
}

function hasContent(value: unknown): boolean {
  if (!isObject(value)) return value !== undefined && value !== null;
  return isCollection(value) ? value.size > 0 : Object.keys(value).length > 0;
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}
