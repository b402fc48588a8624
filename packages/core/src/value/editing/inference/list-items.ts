import { groupBy, isRecord, isReference } from "../../values.ts";
import type { Path } from "../editor.ts";
import { UnknownFormError } from "../errors.ts";
import { member, partnersOf } from "../same.ts";
import { type DraftPart, hidesData } from "./sources.ts";

export const nameKeys: readonly string[] = ["id", "name"];

/** An equal `id` or `name` outvotes two other unique values, which may be equal by chance. */
const nameWeight = 3;

/** For each item of a changed list, the old item that it continues. */
export type Pairing = readonly (DraftPart | undefined)[];

export const replacedItem =
  "is a new object in the place of an item that has stripped keys or a redacting instance, and may or may not be meant to keep them";

/**
 * Finds the old item that each item of a changed list continues: the same object, or else the one with its identifier,
 * or else the one in whose place it stands. These rules are frozen: see ../README.md.
 *
 * @returns undefined for an item that is new, or that was moved from elsewhere
 * @throws UnknownFormError if an item with another identifier would inherit or drop data that the draft does not show
 */
export function continuedItems(
  items: readonly DraftPart[],
  next: readonly unknown[],
  byDraft: ReadonlyMap<unknown, DraftPart>,
  path: Path,
): Pairing {
  const free = new Set(items);
  const continued = next.map((item) => (free.has(byDraft.get(item) as DraftPart) ? byDraft.get(item) : undefined));
  for (const old of continued) if (old !== undefined) free.delete(old);
  const pair = (index: number, old: DraftPart | undefined): void => {
    if (old !== undefined && continued[index] === undefined && !byDraft.has(next[index]) && free.delete(old))
      continued[index] = old;
  };

  const unique = uniqueKeys(items);
  const identifiers = identifiersOf(unique, next);
  const named = (item: unknown, key: string): DraftPart | undefined => unique.get(key)?.get(member(item, key));

  for (const key of identifiers) pairByIdentifier(key);
  // A rival that has found its own partner no longer blocks a pair.
  for (const key of identifiers) pairByIdentifier(key);
  for (const gap of gapsOf(items, continued, free)) pairBySimilarity(gap);
  pairScalarsAndRejectReplacements();
  return continued;

  /** An item may also have the unique values of another, as after renumbering, so each unique key votes. */
  function pairByIdentifier(key: string): void {
    for (const [index, item] of next.entries()) {
      const old = named(item, key);
      const votes = groupBy(unique.keys(), (each) => named(item, each));
      const weight = (of: unknown): number =>
        (votes.get(of) ?? []).reduce((sum, each) => sum + (nameKeys.includes(each) ? nameWeight : 1), 0);
      const isRival = (other: unknown): boolean =>
        other !== old && free.has(other as DraftPart) && weight(other) >= weight(old);
      if (![...votes.keys()].some(isRival)) pair(index, old);
    }
  }

  function pairBySimilarity({ start, end, olds }: Gap): void {
    const partners = partnersOf(
      olds.map(({ output }) => output),
      next.slice(start, end),
    );
    for (const [offset, partner] of partners.entries()) {
      const [item, old] = [next[start + offset], olds[partner ?? -1]];
      if (isReference(item) || Object.is(item, old?.output)) pair(start + offset, old);
    }
  }

  function pairScalarsAndRejectReplacements(): void {
    const scalars = groupBy([...free].toReversed(), ({ output }) => output);
    for (const [index, item] of next.entries()) {
      if (continued[index] === undefined) pair(index, scalars.get(item)?.pop());
      const old = continued[index];
      const namesakes = identifiers.map((key) => named(item, key));
      if (!isRecord(item) || identifiers.length === 0 || byDraft.has(item) || (old && namesakes.includes(old)))
        continue;
      const rivals = [old, ...namesakes.filter((namesake) => free.has(namesake as DraftPart))];
      if (rivals.some((rival) => rival !== undefined && hidesData(rival, item)))
        throw new UnknownFormError(replacedItem, [...path, index]);
    }
  }
}

/** The keys at which every item has another scalar, with the items by that scalar. */
export function uniqueKeys(items: readonly DraftPart[]): Map<string, Map<unknown, DraftPart>> {
  const first = items[0]?.output;
  const unique = new Map<string, Map<unknown, DraftPart>>();
  for (const key of Object.keys(isRecord(first) ? first : {})) {
    const byName = new Map(items.map((item) => [member(item.output, key), item]));
    if (byName.size === items.length && !byName.has(undefined) && ![...byName.keys()].some(isReference))
      unique.set(key, byName);
  }
  return unique;
}

/** `id` and `name`. Without `id`, also the first key whose strings differ in all items, before and after the change. */
export function identifiersOf(unique: ReturnType<typeof uniqueKeys>, next: readonly unknown[]): string[] {
  const isIdentifier = ([key, byName]: [string, Map<unknown, DraftPart>]): boolean =>
    [...byName.keys()].every((name) => typeof name === "string") &&
    new Set(next.map((item) => member(item, key) ?? item)).size === next.length;
  const guessed = unique.has("id") ? [] : [...unique].filter(isIdentifier).slice(0, 1);
  return [...nameKeys.filter((key) => unique.has(key)), ...guessed.map(([key]) => key)];
}

type Gap = { readonly start: number; readonly end: number; readonly olds: readonly DraftPart[] };

/** Yields each run of unpaired new items, with the unpaired old items that had the same neighbours. */
function* gapsOf(items: readonly DraftPart[], continued: Pairing, free: ReadonlySet<DraftPart>): Generator<Gap> {
  const positions = new Map<DraftPart | undefined, number>(items.map((item, position) => [item, position]));
  const freeFrom = (from: number, step: number): DraftPart[] => {
    const run: DraftPart[] = [];
    for (let at = from; free.has(items[at] as DraftPart); at += step) run.push(items[at] as DraftPart);
    return run;
  };
  let [start, previous] = [0, -1];
  for (let end = 0; end <= continued.length; end++) {
    const position = end === continued.length ? items.length : positions.get(continued[end]);
    if (position === undefined) continue;
    const after = start < end ? freeFrom(previous + 1, 1) : [];
    if (start < end) yield { start, end, olds: after.length > 0 ? after : freeFrom(position - 1, -1).toReversed() };
    [start, previous] = [end + 1, position];
  }
}
