/**
 * Rule 5: if an object with stripped keys vanishes while a new one appears, the call rejects. The new object may be its
 * copy, which must keep those keys, or its replacement, which must not get them.
 *
 * @module
 */
import { UnknownFormError } from "../errors.ts";
import type { Draft } from "./draft.ts";
import type { Merge } from "./merge.ts";
import { hasStrippedKeys, isContainer, pathOf } from "./parts.ts";

/**
 * Also rejects such an object in two places, because a stripped key may be a token or an id.
 *
 * @throws UnknownFormError
 */
export function assertKeepsStrippedKeys(draft: Draft, { document, continued, newObject }: Merge): void {
  if (!draft.root.hidesData) return;
  const before = placesIn(draft.root.stored, continued);
  const after = placesIn(document, continued);
  for (const part of draft.objects()) {
    if (!part.hidesData || !hasStrippedKeys(part)) continue;
    // A YAML alias gives one stored object several places.
    const [had, has] = [before.get(part.stored) ?? 0, after.get(part.stored) ?? 0];
    if (has > had) throw new UnknownFormError("would put keys that the schema strips in two places", pathOf(part));
    if (has < had && newObject !== undefined)
      throw new UnknownFormError("is a new object, and may replace one with keys that the schema strips", newObject);
  }
}

/** The number of places at which a document has or continues each stored object. */
function placesIn(document: unknown, continued: Merge["continued"]): Map<unknown, number> {
  const places = new Map<unknown, number>();
  const visit = (value: unknown): void => {
    if (!isContainer(value)) return;
    const stored = continued.get(value) ?? value;
    places.set(stored, (places.get(stored) ?? 0) + 1);
    for (const child of Object.values(value)) visit(child);
  };
  visit(document);
  return places;
}
