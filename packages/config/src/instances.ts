import { isDeepStrictEqual, types } from "node:util";
import { isPlainObject } from "@quorate/core/internal";
import { isShared } from "./values.ts";

/** The class instances in a value, which `copyOf()` shares with the copy. The order of keys does not matter. */
export function instancesIn(value: unknown): object[] {
  const instances: object[] = [];
  const seen = new Set<object>();
  const visit = (item: unknown): void => {
    if (typeof item !== "object" || item === null || seen.has(item)) return;
    seen.add(item);
    if (isShared(item)) instances.push(item);
    if (ArrayBuffer.isView(item)) return;
    if (types.isMap(item) || types.isSet(item)) for (const inner of item) visit(inner);
    else for (const key of Object.keys(item).sort()) visit(Reflect.get(item, key));
  };
  visit(value);
  return instances;
}

/**
 * Like `isDeepStrictEqual()`, which cannot see private fields, but also compares what instances reveal of them.
 *
 * @param opaque the result for two instances that reveal nothing
 */
export function isEqual(a: unknown, b: unknown, opaque: "equal" | "different"): boolean {
  if (!isDeepStrictEqual(a, b)) return false;
  const inB = instancesIn(b);
  return instancesIn(a).every((instance, index) => {
    const other = inB[index];
    if (other === undefined || other === instance) return other === instance;
    const state = revealedState(instance);
    return state === revealedState(other) && (state !== "" || opaque === "equal");
  });
}

/**
 * The value with the instances of its twin, a second decoding of the same data. Where the two differ, as they do in a
 * default that the schema generates, the value's own part stays.
 */
export function withInstancesOf(value: unknown, twin: unknown, around: readonly object[] = []): unknown {
  if (typeof value !== "object" || value === null || around.includes(value)) return value;
  if (isEqual(value, twin, "equal")) return twin;
  if (isShared(value)) return value;
  const part = (item: unknown, key: string | number): unknown =>
    withInstancesOf(item, Reflect.get(Object(twin) as object, key), [...around, value]);
  if (Array.isArray(value)) return value.map(part);
  if (!isPlainObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, part(item, key)]));
}

/** The results of an instance's getters, `toJSON()` and `toString()`; empty if it has none, and no public field. */
function revealedState(instance: object): string {
  if (ArrayBuffer.isView(instance)) return "bytes";
  const parts = Object.keys(instance).length > 0 ? ["fields"] : [];
  let prototype = Object.getPrototypeOf(instance) as object | null;
  while (prototype !== null && Object.getPrototypeOf(prototype) !== null) {
    for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      const read: unknown = name === "toJSON" || name === "toString" ? member.value : Reflect.get(member, "get");
      if (typeof read !== "function") continue;
      try {
        const result: unknown = Reflect.apply(read, instance, []);
        if (types.isPromise(result)) result.catch(() => {});
        else parts.push(JSON.stringify(typeof result === "bigint" ? String(result) : result));
      } catch {
        // A member that throws reveals nothing.
      }
    }
    prototype = Object.getPrototypeOf(prototype) as object | null;
  }
  return parts.length === 0 ? "" : JSON.stringify(parts);
}
