import { groupBy, isRecord } from "@quorate/core/internal";
import { isSame } from "./same.ts";
import { beginsLine, lineAfter, lineBegin, marginOf } from "./splices.ts";
import type { Child, Span } from "./syntax.ts";

/** For each item of the new list, its index in the old list; undefined if the item is new. */
export type Origins = readonly (number | undefined)[];

/** Corrects `partners`, which preserves order, for unchanged items that have moved. Equal items keep their order. */
export function withMoves(before: readonly unknown[], after: readonly unknown[], partners: Origins): Origins {
  const unmoved = partners.map((from, i) => (from !== undefined && isSame(before[from], after[i]) ? from : undefined));
  const free = new Set(before.keys());
  const take = (from = -1): number | undefined => (free.delete(from) ? from : undefined);
  for (const from of unmoved) take(from);
  const byValue = groupBy([...free].toReversed(), (from) => fingerprint(before[from]));
  const unchanged = unmoved.map((from, i) => from ?? take(byValue.get(fingerprint(after[i]))?.pop()));
  return isSame(unchanged, unmoved) ? partners : unchanged.map((from, i) => from ?? take(partners[i]));
}

/** Equal values have the same fingerprint, so that a long list needs no pairwise comparison. */
function fingerprint(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(fingerprint).join()}]`;
  if (isRecord(value)) return `{${Object.entries(value).map(fingerprint).toSorted().join()}}`;
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}

/** Extends each item of a block list to the comment lines directly above its dash, and to those indented below it. */
export function withComments(text: string, list: Span): Child[] {
  const margin = marginOf(text, list.start);
  // The blank lines after a `|+` string are part of its value.
  const blank = /[|>]\d?\+\d?\s/.test(text.slice(list.start, list.end)) ? "| *\\r?\\n" : "";
  const below = new RegExp(`(?:(?: *\\r?\\n)*${margin} +#.*\\r?\\n${blank})*`, "y");
  const items = list.children.map(({ start, end, span }) => {
    let first = start;
    while (first > margin.length && beginsLine(text, first)) {
      const above = lineBegin(text, first - margin.length - 1);
      if (!text.startsWith(`${margin}#`, above)) break;
      first = above + margin.length;
    }
    below.lastIndex = lineAfter(text, end);
    below.test(text);
    return { start: first, end: below.lastIndex - 1, span };
  });
  const [first, ...others] = items;
  // A comment at the top of the file is its header, unless other items have such comments too.
  const hasHeader = first?.start === 0 && others.every(({ start }) => text[start] !== "#");
  return hasHeader ? [{ ...first, start: list.start }, ...others] : items;
}
