import { isPlainObject } from "../runtime/realm.ts";

const descriptor: PropertyDescriptor = {
  // An application can assign its own method.
  writable: true,
  configurable: true,
  value: function toJSON(this: object): object {
    return fieldsInJson(this);
  },
};

/**
 * Makes `JSON.stringify()` write the bigints in a recipe's result as decimal strings. The method is an own property
 * that is not enumerable, so spreads and deep equality do not see it. A copy of the result needs another call.
 */
export function withJson<Result extends object>(result: Result): Result {
  return Object.defineProperty(result, "toJSON", descriptor);
}

function fieldsInJson(object: object): object {
  return Object.fromEntries(Object.entries(object).map(([key, field]) => [key, inJson(field)]));
}

function inJson(value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  if (Array.isArray(value)) return value.map(inJson);
  if (typeof value !== "object" || value === null) return value;
  return isPlainObject(value) && !Object.hasOwn(value, "toJSON") ? fieldsInJson(value) : value;
}
