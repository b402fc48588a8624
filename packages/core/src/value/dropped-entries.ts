import { isDeepStrictEqual, types } from "node:util";
import { isPlainObject } from "../runtime/realm.ts";
import { partsOf } from "./draft.ts";

export const droppedEntriesIssue = "is a Map or a Set, which the codec would write without its entries";

type Collection = Map<unknown, unknown> | Set<unknown>;

/** Other forms of a value. */
export interface Forms {
  /** What the codec decodes after it has encoded the value. */
  readonly written: unknown;
  /** What the codec decodes from the data that the value replaces. */
  readonly stored: unknown;
  /** For an update: values whose entries the callback has not added, such as the draft before the change. */
  readonly known?: readonly unknown[] | undefined;
}

/** A cheap test before the forms are decoded. */
export function hasCollections(value: unknown): boolean {
  return [...partsOf(value).keys()].some(isCollection);
}

/**
 * JSON writes a Map or a Set as `{}`. That is harmless for one that a schema derives, so this finds only those that
 * replace stored entries, or have new ones.
 *
 * @returns the path of the first
 */
export function findDroppedEntries(value: unknown, { written, stored, known }: Forms): PropertyKey[] | undefined {
  if (typeof value !== "object" || value === null || typeof written !== "object" || written === null) return undefined;
  if (isCollection(value)) {
    if (value.size === 0 || keysOf(written).length > 0 || !(isPlainObject(written) || isCollection(written)))
      return undefined;
    const isAdded = known?.every((other) => !isCollection(other) || !isSubset(value, other)) === true;
    return isAdded || keysOf(stored).length > 0 ? [] : undefined;
  }
  // An item may have moved, so it is compared with the keys that have entries in any stored item.
  const items = Array.isArray(stored) && Array.isArray(value) ? stored.filter(isPlainObject) : [];
  const anyItem = Object.fromEntries(items.flatMap(Object.entries).filter(([, part]) => keysOf(part).length > 0));
  for (const key of ArrayBuffer.isView(written) ? [] : Object.keys(written)) {
    const at = (form: unknown): unknown => Object.getOwnPropertyDescriptor(Object(form), key)?.value;
    const replaced = items.length > 0 && !isCollection(at(value)) ? anyItem : at(stored);
    const path = findDroppedEntries(at(value), { written: at(written), stored: replaced, known: known?.map(at) });
    if (path !== undefined) return [Array.isArray(value) ? Number(key) : key, ...path];
  }
  return undefined;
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

function keysOf(value: unknown): unknown[] {
  if (isCollection(value)) return [...value.keys()];
  return typeof value === "object" && value !== null ? Object.keys(value) : [];
}
