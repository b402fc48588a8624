import type { Problem } from "./view.ts";

/** Sorts problems of one code: the one that affects the most first, and then the oldest. */
export function compareSeverity(a: Problem, b: Problem): number {
  return (b.count ?? 0) - (a.count ?? 0) || (a.sinceMs ?? Number.MAX_VALUE) - (b.sinceMs ?? Number.MAX_VALUE);
}
