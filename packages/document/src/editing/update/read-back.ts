/**
 * Rule 3: the result must parse back to what the callback made. The schema may strip keys, and supply those that the
 * callback omitted or left alone.
 *
 * @module
 */
import { isRecord } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { differenceOf, isSame, valueAt } from "../same.ts";
import { childOf, isAligned, isContainer, isUnchanged, noPart, type Part, partAt } from "./parts.ts";

/** Three forms of one value. */
interface Forms {
  /** What the callback made. */
  readonly wanted: unknown;
  /** What would be stored. */
  readonly written: unknown;
  /** What the schema returns for that. */
  readonly read: unknown;
}

/** The paths at which readers would not get what the callback made. */
export function misreadPaths(root: Part, forms: Forms): Path[] {
  const paths: Path[] = [];
  const compare = (here: Part, { wanted, written, read }: Forms, path: Path): void => {
    if (!isContainer(wanted) || !isAligned(wanted, read)) {
      const difference = differenceOf(read, wanted, "visible");
      if (difference !== undefined) paths.push([...path, ...difference]);
      return;
    }
    // Once an item has moved, only its whole value shows that the right stored item has moved with it.
    const part = Array.isArray(wanted) && !keepsItemsInPlace(here, wanted) ? noPart : here;
    for (const key of new Set([...Object.keys(wanted), ...Object.keys(read as object)])) {
      const inner = { wanted: childOf(wanted, key), written: childOf(written, key), read: childOf(read, key) };
      if (inner.wanted === inner.read || isSame(inner.read, inner.wanted, "visible")) continue;
      const isStripped = inner.written !== undefined && inner.read === undefined;
      const isSupplied = inner.written === undefined && (inner.wanted === undefined || isLeftAlone(part, wanted, key));
      if (!isStripped && !isSupplied)
        compare(partAt(part, key), inner, [...path, Array.isArray(wanted) ? Number(key) : key]);
    }
  };
  compare(root, forms, []);
  return paths;
}

/**
 * Only an object of the draft in its own place shows that: a copy may state the old value on purpose. The object must be stored:
 * the default of a whole section no longer applies once one of its keys is written.
 */
function isLeftAlone(here: Part, object: object, key: string): boolean {
  return here.draft === object && isRecord(here.stored) && isUnchanged(partAt(here, key), childOf(object, key));
}

function keepsItemsInPlace({ children }: Part, list: readonly unknown[]): boolean {
  return [...children].every(([key, item]) => childOf(list, key) === item.draft);
}

/** Whether the schema generates a new default at the path each time, such as a random id. No result could match it. */
export function isGenerated(path: Path, { written, read }: Forms, readAgain: unknown): boolean {
  return valueAt(written, path) === undefined && !isSame(valueAt(read, path), valueAt(readAgain, path), "visible");
}
