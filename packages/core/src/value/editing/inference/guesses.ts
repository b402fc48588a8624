/**
 * Checks a finished merge for stripped keys that may have reached the wrong object. Nothing here changes a pairing.
 *
 * @module
 */
import { groupBy, isRecord, isReference } from "../../values.ts";
import type { Path } from "../editor.ts";
import { UnknownFormError } from "../errors.ts";
import { member } from "../same.ts";
import { identifiersOf, nameKeys, type Pairing, replacedItem, uniqueKeys } from "./list-items.ts";
import { type DraftPart, hidesData, noPart, type Update } from "./sources.ts";

const sharedObject = "is in two places, and it or the object that it replaces has stripped keys";

/**
 * @param pairings the pairing of each changed list
 * @returns whether the merge has guessed: an object with stripped keys has several successors, or it has none although
 *   there is a new object that no key, `id` or `name` links to an old one
 * @throws UnknownFormError for an object in two places, or a pairing that the items' values contradict
 */
export function checkGuesses({ root, next, byDraft }: Update, pairings: ReadonlyMap<unknown, Pairing>): boolean {
  if (!containsStrippedKeys(root)) return false;
  const uses = groupBy(containersIn(next), (part) => byDraft.get(part));
  const successors = new Map<DraftPart, number>();
  let hasUnlinked = false;

  const visit = (value: unknown, replaced: DraftPart, isLinked: boolean, path: Path): void => {
    if (!isRecord(value) && !Array.isArray(value)) return;
    const own = byDraft.get(value);
    if (own !== undefined && uses.get(own)?.length !== 1 && [own, replaced].some((old) => containsStrippedKeys(old)))
      throw new UnknownFormError(sharedObject, path);
    const source = own ?? replaced;
    const isCertain = own !== undefined || (isLinked && isReference(source.output));
    if (isCertain) successors.set(source, (successors.get(source) ?? 0) + 1);
    else hasUnlinked ||= isRecord(value);
    if (Array.isArray(value)) return visitItems(value, [...source.parts.values()], isCertain, path);
    for (const key of Object.keys(value)) visit(value[key], source.parts.get(key) ?? noPart, isCertain, [...path, key]);
  };

  const visitItems = (list: readonly unknown[], olds: readonly DraftPart[], isLinked: boolean, path: Path): void => {
    const pairing = pairings.get(list) ?? olds;
    const [paired, namesakeOf, rivals] = [new Set(pairing), namesakesIn(olds), rivalsOf(olds, list, pairing, byDraft)];
    for (const [index, item] of list.entries()) {
      const [old, rival] = [pairing[index], rivals[index]];
      if (rival !== undefined && hidesData(rival, item) && containsStrippedKeys(rival, uses))
        throw new UnknownFormError(replacedItem, [...path, index]);
      const replaced = byDraft.has(item) && !paired.has(olds[index]) ? olds[index] : old;
      visit(item, replaced ?? noPart, isLinked && (pairing === olds || namesakeOf(item) === old), [...path, index]);
    }
  };

  visit(next, root, true, []);
  const isGuessed = (count = 0): boolean => count > 1 || (count === 0 && hasUnlinked);
  return [...byDraft.values()].some((old) => isGuessed(successors.get(old)) && hasStrippedKeys(old));
}

/** Finds the only old item with an item's `id`, or else with its `name`. */
function namesakesIn(olds: readonly DraftPart[]): (item: unknown) => DraftPart | undefined {
  const indexes = nameKeys.map((key) => [key, groupBy(olds, ({ output }) => member(output, key))] as const);
  // An absent name is looked up as the item itself, which finds nothing.
  return (item) => indexes.map(([key, by]) => by.get(member(item, key) ?? item)).find((all) => all?.length === 1)?.[0];
}

/**
 * For each copy, the old item that contradicts its pairing: another one with the copy's label, or else its partner if
 * that had both another label and another position. The label is `id`, `name`, or the first one or two scalars. It is
 * only a changed value if all items keep their `name`, or both their position and their identifier.
 */
function rivalsOf(
  olds: readonly DraftPart[],
  list: readonly unknown[],
  pairing: Pairing,
  byDraft: Update["byDraft"],
): Pairing {
  const first = olds[0]?.output;
  const keys = Object.keys(isRecord(first) ? first : {}).filter((key) => !isReference(member(first, key)));
  const labelOf = [...nameKeys.map((key) => [key]), keys.slice(0, 1), keys.slice(0, 2)]
    .map((by) => (item: unknown) => by.map((key) => scalarText(member(item, key))).join("\0"))
    .find((label) => new Set(olds.map(({ output }) => label(output))).size === olds.length);
  if (labelOf === undefined || olds.length < 2) return [];
  const isUnmoved = list.length === olds.length && pairing.every((old, i) => old === olds[i]);
  const isKept = (key: string): boolean =>
    list.every((item, i) => member(pairing[i]?.output, key) === member(item, key));
  if (identifiersOf(uniqueKeys(olds), list).some((key) => (isUnmoved || key === "name") && isKept(key))) return [];
  const agrees = (i: number): boolean => byDraft.has(list[i]) || labelOf(pairing[i]?.output) === labelOf(list[i]);
  const confirmed = new Set(pairing.filter((_, i) => agrees(i)));
  const others = new Map(olds.filter((old) => !confirmed.has(old)).map((old) => [labelOf(old.output), old]));
  return pairing.map((old, i) =>
    agrees(i) ? undefined : (others.get(labelOf(list[i])) ?? (old === olds[i] ? undefined : old)),
  );
}

const scalarText = (value: unknown): string => (isReference(value) ? "" : String(value));

function hasStrippedKeys({ stored, output, parts }: DraftPart): boolean {
  return isRecord(stored) && isRecord(output) && Object.keys(stored).some((key) => !parts.has(key));
}

/** @param kept the objects to skip because they are still in the draft, and so keep their own keys */
function containsStrippedKeys(source: DraftPart, kept?: ReadonlyMap<unknown, unknown>): boolean {
  if (kept?.has(source) === true) return false;
  return hasStrippedKeys(source) || [...source.parts.values()].some((part) => containsStrippedKeys(part, kept));
}

/** Each object and array, as often as it occurs. */
function containersIn(value: unknown): unknown[] {
  return isRecord(value) || Array.isArray(value) ? [value, ...Object.values(value).flatMap(containersIn)] : [];
}
