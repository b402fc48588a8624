/**
 * Type checks and state that work across realms and module copies. Jest runs modules in a `vm` context, where
 * `instanceof Error` and comparisons with `Object.prototype` fail for values from Node.js' own modules and from
 * `structuredClone()`. For bytes, maps, sets and dates, use `types` from `node:util`.
 *
 * @module
 */

import { types } from "node:util";

/** `instanceof Error` for errors of any realm. It reads no missing property, for which a strict proxy would throw. */
export function isError(value: unknown): value is Error {
  if (value instanceof Error || types.isNativeError(value)) return true;
  const hasTag = typeof value === "object" && value !== null && Symbol.toStringTag in value;
  return hasTag && errorTags.has(Object.prototype.toString.call(value));
}

const errorTags: ReadonlySet<string> = new Set(["[object Error]", "[object DOMException]"]);

/** The message of an error, or any other thrown value as a string. */
export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}

/** Whether the object is a literal of any realm, or has no prototype. */
export function isPlainObject(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === Object.prototype || prototype === null) return true;
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, "isPrototypeOf");
}

/**
 * State that all copies of this package in one realm share. A hot reload or `jest.resetModules()` loads a second copy,
 * whose recipes may receive clients from the first. Change the name when the shape of the state changes.
 */
export function sharedState<T>(name: string, create: () => T): T {
  const key = Symbol.for(`@quorate/${name}`);
  if (!Object.hasOwn(globalThis, key)) Object.defineProperty(globalThis, key, { value: create(), configurable: true });
  return Reflect.get(globalThis, key) as T;
}
