import { isReference } from "@quorate/core/internal";
import { isSame } from "../same.ts";
import { isUnchanged, type Part } from "./parts.ts";

/** Whether a change to `next` might reach the wrong stored item. Appending an item is always safe. */
export function changesConvertedList({ stored, output, children }: Part, next: readonly unknown[]): boolean {
  if (stored === output || !Array.isArray(stored)) return false;
  const items = [...children.values()];
  if (items.every((item, index) => isUnchanged(item, next[index]))) return false;
  // A scalar has no identity, so its stored form could not move with it.
  const isConvertedScalar = (item: Part): boolean =>
    !isReference(item.output) && String(item.stored) !== String(item.output);
  return items.some(isConvertedScalar) || isReordered(items);
}

/** Whether the output has the stored values of some key, but in other items. */
function isReordered(items: readonly Part[]): boolean {
  const differences = new Map<string, { readonly stored: string[]; readonly output: string[] }>();
  const collect = ({ stored, output, children }: Part, keys: string): void => {
    for (const [key, child] of children) collect(child, `${keys}/${key}`);
    if (stored === output || isReference(stored) || isReference(output)) return;
    const values = differences.get(keys) ?? { stored: [], output: [] };
    differences.set(keys, values);
    values.stored.push(`${typeof stored} ${String(stored)}`);
    values.output.push(`${typeof output} ${String(output)}`);
  };
  for (const item of items) collect(item, "");
  return [...differences.values()].some(({ stored, output }) => isSame(stored.toSorted(), output.toSorted()));
}
