import { structuredPatch } from "diff";

/** The time to compute a diff is quadratic in this number. */
const maxEditLength = 2_000;

/**
 * The lines of a diff, each prefixed with a space, `+` or `-`. If the texts differ too much, all old lines are removed
 * and all new ones added.
 */
export function linesBetween(before: string, after: string): readonly string[] {
  const signed = (sign: string, text: string): string[] => text.split("\n").map((line) => sign + line);
  if (before === after) return signed(" ", after);
  const patch = structuredPatch("", "", before, after, "", "", { context: Number.POSITIVE_INFINITY, maxEditLength });
  if (patch === undefined) return [...signed("-", before), ...signed("+", after)];
  return patch.hunks.flatMap(({ lines }) => lines).filter((line) => !line.startsWith("\\"));
}
