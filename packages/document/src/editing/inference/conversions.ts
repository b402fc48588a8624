import { groupBy, isReference } from "@quorate/core/internal";
import type { Path } from "../editor.ts";
import { valueAt } from "../same.ts";
import { normalizedScalar } from "./sources.ts";

/**
 * The first of the paths whose value in the draft the schema replaces with another of the same type. Ignores a change of
 * case, outer spaces or a trailing slash, and a value in its stored type, such as `"5s"`.
 */
export function firstConverted(paths: readonly Path[], draft: unknown, output: unknown): Path | undefined {
  // The schema may sort a list. A search for each path would take quadratic time, so all items share one comparison.
  const [drafted, read] = [new Column([draft]), new Column([output])];
  const replacedByColumn = new Map<Column, ReadonlySet<unknown>>();
  return paths.find((path) => {
    const wanted = valueAt(draft, path);
    if (normalizedScalar(valueAt(output, path)) === normalizedScalar(wanted)) return false;
    const column = drafted.at(path);
    const replaced = replacedByColumn.get(column) ?? replacedValues(column.scalars, read.at(path).scalars);
    replacedByColumn.set(column, replaced);
    return replaced.has(wanted);
  });
}

/** The wanted values that are not read, while another value of their type is. A filtered item has no such replacement. */
function replacedValues(wanted: readonly unknown[], read: readonly unknown[]): Set<unknown> {
  const unmatched = groupBy(read, (value) => normalizedScalar(value));
  const missing = wanted.filter((value) => unmatched.get(normalizedScalar(value))?.pop() === undefined);
  const newTypes = new Set([...unmatched.values()].flat().map((value) => typeof value));
  return new Set(missing.filter((value) => newTypes.has(typeof value)));
}

/** The key under which a column has the items of its lists. */
const anyItem = Symbol("any item");

/** The values at one path, in every item of each list on the way. */
export class Column {
  readonly #values: unknown[];
  #children: Map<PropertyKey, Column> | undefined;

  constructor(values: unknown[] = []) {
    this.#values = values;
  }

  get isEmpty(): boolean {
    return this.#values.length === 0;
  }

  get scalars(): unknown[] {
    return this.#values.filter((value) => value !== undefined && !isReference(value));
  }

  at(path: Path): Column {
    return path.reduce<Column>((column, key) => column.#child(typeof key === "number" ? anyItem : key), this);
  }

  #child(key: PropertyKey): Column {
    this.#children ??= this.#split();
    return this.#children.get(key) ?? new Column();
  }

  /** Builds the columns of all keys in one pass. */
  #split(): Map<PropertyKey, Column> {
    const children = new Map<PropertyKey, Column>();
    for (const value of this.#values.filter(isReference)) {
      for (const [name, part] of Object.entries(value)) {
        const key = Array.isArray(value) ? anyItem : name;
        const child = children.get(key) ?? new Column();
        child.#values.push(part);
        children.set(key, child);
      }
    }
    return children;
  }
}
