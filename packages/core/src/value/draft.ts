import { types } from "node:util";

/** Each object in the draft of an `update()`, with the keys and values that it directly holds. */
type Parts = ReadonlyMap<unknown, readonly unknown[]>;

export function kindOf(value: unknown): "array" | "object" | "scalar" {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value) || types.isDate(value)) return "scalar";
  return Array.isArray(value) ? "array" : "object";
}

export function partsOf(draft: unknown): Parts {
  const parts = new Map([[draft, contentOf(draft)]]);
  for (const content of parts.values()) {
    for (const item of content) if (typeof item === "object" && !parts.has(item)) parts.set(item, contentOf(item));
  }
  return parts;
}

/** Compares by identity, so the assignment of an equal object is a change too. */
export function hasChanged(parts: Parts): boolean {
  return [...parts].some(([part, before]) => {
    const after = contentOf(part);
    return after.length !== before.length || after.some((item, index) => !Object.is(item, before[index]));
  });
}

/** Reads no getter, because a getter may change its object. */
function contentOf(part: unknown): unknown[] {
  if (kindOf(part) === "scalar") return types.isDate(part) ? [part.getTime()] : [];
  if (Array.isArray(part) || types.isSet(part)) return [...part];
  if (types.isMap(part)) return [...part].flat();
  return Object.entries(Object.getOwnPropertyDescriptors(part)).flatMap(([key, { value }]) => [key, value as unknown]);
}
