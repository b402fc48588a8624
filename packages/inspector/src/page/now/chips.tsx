import type { JSX } from "preact";
import { useExpansion } from "../saved-view.ts";
import { shownAmong } from "./filter.ts";

interface ChipsProps<One> {
  /** Distinguishes the lists of one row. */
  readonly name: string;
  readonly all: readonly One[];
  readonly chip: (one: One, index: number) => JSX.Element;
  readonly first?: number;
  /** The number of further elements that are missing from `all`. */
  readonly unlisted?: number;
}

/** The first elements of a row and those that match the filter, and a button for the others. */
export function Chips<One>({ name, all, chip, first = 6, unlisted = 0 }: ChipsProps<One>): JSX.Element {
  const isExpanded = useExpansion<boolean>(name, false);
  const shown = isExpanded.value ? all : all.filter(shownAmong(all, first));
  const rest = `and ${all.length - shown.length + unlisted} more`;
  return (
    <>
      {shown.map(chip)}
      {shown.length < all.length ? (
        <button type="button" class="small" onClick={() => (isExpanded.value = true)}>
          {rest}
        </button>
      ) : (
        unlisted > 0 && <span class="muted">{rest}</span>
      )}
    </>
  );
}
