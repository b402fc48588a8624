import { isPlainData } from "./decoded-size.ts";

/** A part of a value, and the keys that lead to it. */
export interface Leaf<Value = unknown> {
  readonly path: readonly PropertyKey[];
  readonly value: Value;
}

/** The parts of plain objects and arrays that pass the test. Ignores circular references. */
export function leavesOf<Value>(root: unknown, matches: (item: unknown) => item is Value): Leaf<Value>[] {
  const leaves: Leaf<Value>[] = [];
  const path: PropertyKey[] = [];
  const ancestors: object[] = [];
  const visit = (value: unknown): void => {
    if (matches(value)) leaves.push({ path: [...path], value });
    if (typeof value !== "object" || value === null || !isPlainData(value) || ancestors.includes(value)) return;
    ancestors.push(value);
    if (Array.isArray(value)) for (let index = 0; index < value.length; index++) visitAt(index, value[index]);
    else for (const key of Object.keys(value)) visitAt(key, (value as Record<string, unknown>)[key]);
    ancestors.pop();
  };
  const visitAt = (key: PropertyKey, value: unknown): void => {
    if (typeof value !== "object" && !matches(value)) return;
    path.push(key);
    visit(value);
    path.pop();
  };
  visit(root);
  return leaves;
}

export function valueAt(root: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce((value, key) => (value as Record<PropertyKey, unknown> | null | undefined)?.[key], root);
}

/** Replaces the leaves. Copies the objects above them, and shares all others. */
export function replaced<L extends Leaf>(root: unknown, leaves: readonly L[], by: (leaf: L) => unknown): unknown {
  const copies = new Set<unknown>();
  const top: Record<PropertyKey, unknown> = { root };
  for (const leaf of leaves) {
    let holder = top;
    let key: PropertyKey = "root";
    for (const next of leaf.path) {
      const part = holder[key];
      if (!copies.has(part)) holder[key] = Array.isArray(part) ? [...part] : { ...(part as object) };
      holder = holder[key] as typeof holder;
      copies.add(holder);
      key = next;
    }
    holder[key] = by(leaf);
  }
  return top["root"];
}
