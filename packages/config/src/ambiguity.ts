/** Text that parsers read differently, or that loses what its writer meant. */
export interface Ambiguity {
  /** The keys and the text, which stay the same if other lines change. It may contain secrets. */
  readonly id: string;
  readonly offset: number;
  /** Neither of these quotes the document. */
  readonly problem: string;
  readonly remedy: string;
}

/**
 * Describes the first ambiguity of `text` that `stored` lacks. The result completes "the text ...".
 *
 * @param find may throw for the stored text, which can be broken or have another format
 */
export function newAmbiguity(
  find: (text: string) => readonly Ambiguity[],
  text: string,
  stored: string,
): string | undefined {
  const ambiguitiesOf = (one: string): readonly Ambiguity[] => {
    try {
      return find(one);
    } catch {
      return [];
    }
  };
  const found = ambiguitiesOf(text);
  const first = found.length === 0 ? undefined : firstNew(found, ambiguitiesOf(stored));
  return first && `has ${first.problem} at line ${text.slice(0, first.offset).split("\n").length}; ${first.remedy}`;
}

/** The first of `found` that `stored` does not have. */
function firstNew(found: readonly Ambiguity[], stored: readonly Ambiguity[]): Ambiguity | undefined {
  const counts = new Map<string, number>();
  for (const { id } of stored) counts.set(id, (counts.get(id) ?? 0) + 1);
  for (const ambiguity of found) {
    const left = counts.get(ambiguity.id) ?? 0;
    if (left === 0) return ambiguity;
    counts.set(ambiguity.id, left - 1);
  }
  return undefined;
}
