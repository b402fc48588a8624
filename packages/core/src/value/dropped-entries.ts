import { types } from "node:util";
import { isPlainObject } from "../runtime/realm.ts";
import { partsOf } from "./draft.ts";

export const droppedEntriesIssue = "is a Map or a Set, which the codec would write without its entries";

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
    const knownKeys = new Set(known?.flatMap(keysOf));
    const isNew = (key: unknown): boolean => typeof key !== "object" && !knownKeys.has(key);
    const isAdded = known !== undefined && (value.size > knownKeys.size || [...value.keys()].some(isNew));
    return isAdded || keysOf(stored).length > 0 ? [] : undefined;
  }
  for (const key of ArrayBuffer.isView(written) ? [] : Object.keys(written)) {
    const at = (form: unknown): unknown => Object.getOwnPropertyDescriptor(Object(form), key)?.value;
    const path = findDroppedEntries(at(value), { written: at(written), stored: at(stored), known: known?.map(at) });
    if (path !== undefined) return [Array.isArray(value) ? Number(key) : key, ...path];
  }
  return undefined;
}

function isCollection(value: unknown): value is ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> {
  return types.isMap(value) || types.isSet(value);
}

function keysOf(value: unknown): unknown[] {
  if (isCollection(value)) return [...value.keys()];
  return typeof value === "object" && value !== null ? Object.keys(value) : [];
}
