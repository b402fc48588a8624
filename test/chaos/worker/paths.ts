import type { RecipeName } from "../history/records.ts";

/** The znodes of a recipe, under the root of a round. */
export function pathsOf(
  root: string,
  recipe: RecipeName,
): Readonly<Record<"lock" | "register" | "entries" | "claims", string>> {
  return {
    lock: `${root}/${recipe}`,
    /** The target of fenced writes and of the holders' reads. Each write also creates an entry. */
    register: `${root}/${recipe}-register`,
    entries: `${root}/${recipe}-entries`,
    /** The target of the witness's unfenced writes, whose zxids mark the moments at which a lease was valid. */
    claims: `${root}/${recipe}-claims`,
  };
}

export function evictionsOf(root: string): string {
  return `${root}/evictions`;
}
