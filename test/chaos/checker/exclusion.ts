import type { History } from "../history/history.ts";
import { type RecipeName, recipes } from "../history/records.ts";
import { aliveSpans, axes, capacityOf, nameOf, type Span, weightOf } from "./spans.ts";

/**
 * Checks that concurrent holds never exceed a recipe's capacity, both in zxid order and by the shared clock, which
 * covers the time between writes.
 */
export function exclusion(history: History): string[] {
  return recipes.flatMap((recipe) =>
    axes.flatMap((axis) =>
      overlaps(aliveSpans(history, recipe, axis), capacityOf(recipe, history)).map(
        ({ at, holds }) =>
          `${recipe}: held concurrently at ${axis} ${at}: ${holds.map(({ hold }) => nameOf(hold)).join(" and ")}`,
      ),
    ),
  );
}

export interface Overlap {
  readonly at: bigint;
  readonly holds: readonly Span[];
}

/**
 * Finds each start of a span at which the capacity is exceeded.
 *
 * @param spans ordered by their start
 */
export function overlaps(spans: readonly Span[], capacity: number): Overlap[] {
  const found: Overlap[] = [];
  let current: Span[] = [];
  for (const span of spans) {
    current = [...current.filter(({ to }) => to >= span.from), span];
    const taken = current.reduce((sum, { hold }) => sum + weightOf(hold), 0);
    if (taken > capacity) found.push({ at: span.from, holds: current });
  }
  return found;
}

/** Counts the holds that began while another was active, for recipes that allow it. */
export function countSharedHolds(history: History, recipe: RecipeName): number {
  return overlaps(aliveSpans(history, recipe, "zxid"), 0).filter(({ holds }) => holds.length > 1).length;
}
