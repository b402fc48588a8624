/**
 * Links each part of a schema's output to the stored value that it comes from. A schema has no inverse, so this is the
 * only way to keep the stored form of the parts that an `update()` leaves alone.
 *
 * @module
 */
import { types } from "node:util";
import { groupBy, isRecord, isReference } from "../../values.ts";
import { isSame, member } from "../same.ts";
import type { Syntax } from "../syntax.ts";

/** A part of a schema's output. */
export interface DraftPart {
  /** Undefined if the schema has added the part. */
  readonly stored: unknown;
  readonly output: unknown;
  /** The sources of an object's keys, or of a list's items. */
  readonly parts: ReadonlyMap<string | number, DraftPart>;
  /** For a list item: its index in the stored list. */
  readonly index?: number | undefined;
  /** For a list item: true if only its position links it to the stored item, although the schema may sort the list. */
  readonly isAssumed?: boolean | undefined;
}

/** The draft of an `update()`, before and after its callback. */
export interface Update {
  readonly syntax: Syntax;
  readonly root: DraftPart;
  /** The source of each object that the callback received. */
  readonly byDraft: ReadonlyMap<unknown, DraftPart>;
  readonly next: unknown;
}

export const noPart: DraftPart = { stored: undefined, output: undefined, parts: new Map() };

/**
 * @param draft a copy of `output` that has not been changed yet
 * @param byDraft receives the source of each object in the draft
 */
export function partOf(origin: Omit<DraftPart, "parts">, draft: unknown, byDraft: Map<unknown, DraftPart>): DraftPart {
  const { stored, output, index, isAssumed } = origin;
  const source = { stored, output, index, isAssumed, parts: noPart.parts };
  if (!isReference(draft) || byDraft.has(draft)) return source;
  byDraft.set(draft, source);
  const parts = new Map<string | number, DraftPart>();
  const origins = Array.isArray(output)
    ? itemOrigins(Array.isArray(stored) ? stored : [], output).entries()
    : Object.entries(isRecord(output) ? output : {}).map(
        ([key, part]) => [key, { stored: member(stored, key), output: part }] as const,
      );
  for (const [key, part] of origins) parts.set(key, partOf(part, Reflect.get(draft, key), byDraft));
  if (parts.size > 0) source.parts = parts;
  return source;
}

/** A schema may sort or filter a list, so its items are found by the scalars that it has not converted. */
function itemOrigins(stored: readonly unknown[], output: readonly unknown[]): Omit<DraftPart, "parts">[] {
  const keysOf = (item: unknown): (string | undefined)[] => (isRecord(item) ? Object.keys(item) : [undefined]);
  const scalarsAt = new Map(
    keysOf(stored[0]).map((key) => [key, new Set(stored.map((item) => normalizedScalar(item, key)))]),
  );
  // Each key of the output with the stored key that has its scalars, which the schema may have renamed.
  const keys = keysOf(output[0]).flatMap((to) => {
    const froms = scalarsAt.has(to) ? [to] : [...scalarsAt.keys()].filter((key) => !keysOf(output[0]).includes(key));
    return froms
      .filter((from) => output.every((item) => scalarsAt.get(from)?.has(normalizedScalar(item, to))))
      .slice(0, 1)
      .map((from) => ({ from, to }));
  });
  const textOf = (item: unknown, side: "from" | "to"): string =>
    JSON.stringify(keys.map((key) => normalizedScalar(item, key[side])));
  const indexes = groupBy([...stored.keys()].toReversed(), (index) => textOf(stored[index], "from"));
  const twins = new Set([...indexes.values()].filter((group) => group.length > 1).flat());
  const found = output.map((item) => indexes.get(textOf(item, "to"))?.pop());
  const isFound = !found.includes(undefined);
  return output.map((item, position) => {
    const index = isFound ? found[position] : stored.length === output.length ? position : undefined;
    return { stored: stored[index ?? -1], output: item, index, isAssumed: !isFound || twins.has(index ?? -1) };
  });
}

/** Ignores the conversions that schemas often apply to a name: coercion, trimming, case and `new URL()`. */
export function normalizedScalar(item: unknown, key?: string): string {
  const value = key === undefined ? item : member(item, key);
  return isReference(value) && !(value instanceof URL) ? "" : String(value).trim().toLowerCase().replace(/\/$/, "");
}

/**
 * Whether `next`, in the place of this part, leaves stored data open: a key that the schema strips, or the text of an
 * instance whose `toJSON()` is not its stored form.
 */
export function hidesData({ stored, output, parts }: DraftPart, next: unknown): boolean {
  if (stored === undefined || !isReference(output) || !isReference(next)) return false;
  if (isSame(stored, output) || output instanceof URL || types.isDate(output)) return false;
  const { toJSON } = output as { readonly toJSON?: unknown };
  if (typeof toJSON === "function") return !isSame(toJSON.call(output), stored);
  const isOpen = (key: string): boolean => !parts.has(key) && member(next, key) === undefined;
  if (isRecord(stored) && isRecord(output) && Object.keys(stored).some(isOpen)) return true;
  return [...parts].some(([key, part]) => hidesData(part, Reflect.get(next, key)));
}
