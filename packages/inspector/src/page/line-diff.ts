import { structuredPatch } from "diff";

/** The time to compute a diff is quadratic in this number. */
const maxEditLength = 2_000;

/**
 * The lines of a diff, each prefixed with a space, `+` or `-`. If the documents differ too much, all old lines are
 * removed and all new ones added.
 *
 * @param extent `changes` keeps three lines around each change, and starts each group with its line number
 */
export function linesBetween(before: string, after: string, extent: "all" | "changes" = "all"): readonly string[] {
  const signed = (sign: string, text: string): string[] => text.split("\n").map((line) => sign + line);
  if (before === after) return extent === "all" ? signed(" ", after) : [];
  const context = extent === "all" ? Number.POSITIVE_INFINITY : 3;
  const patch = structuredPatch("", "", before, after, "", "", { context, maxEditLength });
  if (patch === undefined) return [...signed("-", before), ...signed("+", after)];
  return patch.hunks
    .flatMap(({ lines, newStart }) => (extent === "all" ? lines : [`@@ line ${newStart}`, ...lines]))
    .filter((line) => !line.startsWith("\\"));
}
