import { groupBy, isReference, leavesOf } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { UnknownFormError } from "../errors.ts";
import { numbersIn } from "../exact-numbers.ts";
import { isSame, member, partnersOf } from "../same.ts";
import type { DraftPart } from "./sources.ts";

/** For each item of a changed list, the old item whose place it takes. */
export type Pairing = readonly (DraftPart | undefined)[];

/**
 * Finds the old item whose place each item of a changed list takes: the same object, or else the one with its
 * identifier, or else a similar one between the same neighbours. The old item supplies only the stored form of the
 * values that both have, so a wrong pair moves no data, except the digits of a rounded integer.
 *
 * @returns undefined for an item that is new, or that was moved from elsewhere
 * @throws UnknownFormError if only the rounded digits distinguish the candidates
 */
export function continuedItems(
  items: readonly DraftPart[],
  next: readonly unknown[],
  byDraft: ReadonlyMap<unknown, DraftPart>,
  path: Path,
): Pairing {
  const free = new Set(items);
  const continued = next.map((item) => (free.has(byDraft.get(item) as DraftPart) ? byDraft.get(item) : undefined));
  if (!continued.includes(undefined)) return continued;
  for (const old of continued) if (old !== undefined) free.delete(old);
  const pair = (index: number, old: DraftPart | undefined): void => {
    if (old !== undefined && continued[index] === undefined && !byDraft.has(next[index]) && free.delete(old))
      continued[index] = old;
  };

  for (const key of free.size > 0 ? identifierKeys(items[0]) : []) {
    const byValue = new Map(items.map((item) => [member(item.shown, key), item]));
    if (byValue.size < items.length || byValue.has(undefined)) continue;
    for (const [index, item] of next.entries()) pair(index, byValue.get(member(item, key)));
  }
  const lookalikes = withEqualRoundings(free);
  for (const { start, end, olds } of gapsOf(items, continued, free)) {
    const shown = olds.map((old) => old.shown);
    for (const [offset, partner] of partnersOf(shown, next.slice(start, end)).entries()) {
      const [item, old] = [next[start + offset], olds[partner ?? -1]];
      if (isReference(item) || Object.is(item, old?.shown)) pair(start + offset, old);
    }
  }
  const scalars = groupBy([...free].toReversed(), ({ shown }) => shown);
  for (const [index, item] of next.entries()) if (continued[index] === undefined) pair(index, scalars.get(item)?.pop());
  if (!lookalikes.every((group) => isCertain(group, items, next, continued)))
    throw new UnknownFormError("has different integers that the schema rounds to the same number", path);
  return continued;
}

/** The groups of items that store different integers, which the callback sees as one number. */
function withEqualRoundings(items: ReadonlySet<DraftPart>): Set<DraftPart>[] {
  const integers = [...items].flatMap((item) =>
    leavesOf(item.stored, (leaf) => typeof leaf === "bigint")
      .filter(({ value }) => numbersIn(item.shown).has(Math.abs(Number(value))))
      .map(({ value }) => ({ item, value })),
  );
  return [...groupBy(integers, ({ value }) => Number(value)).values()]
    .filter((group) => group.some(({ value }) => value !== group[0]?.value))
    .map((group) => new Set(group.map(({ item }) => item)))
    .filter((group) => group.size > 1);
}

/** The remaining items of such a group must be unchanged. Equal ones must all remain, in a list that keeps its order. */
function isCertain(
  group: ReadonlySet<DraftPart>,
  items: readonly DraftPart[],
  next: readonly unknown[],
  continued: Pairing,
): boolean {
  const positions = new Map(continued.map((old, position) => [old, position]));
  const remaining = [...group].filter((old) => positions.has(old));
  if (remaining.some((old) => !isSame(next[positions.get(old) ?? -1], old.shown))) return false;
  const order = items.flatMap((old) => positions.get(old) ?? []);
  const isInOrder = order.every((position, i) => position > (order[i - 1] ?? -1));
  if (isInOrder && remaining.length === group.size) return true;
  return remaining.every((old) => [...group].every((other) => other === old || !isSame(other.shown, old.shown)));
}

/** The keys that may identify an item, best first. A callback rarely changes a key that the schema strips. */
function identifierKeys(item: DraftPart | undefined): Set<string> {
  const strings = Object.entries(Object(item?.output) as object).filter(([, value]) => typeof value === "string");
  const keys = [...(item?.strippedKeys ?? []), "id", "name", ...strings.map(([key]) => key)];
  return new Set(keys.filter((key) => member(item?.shown, key) !== undefined));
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
