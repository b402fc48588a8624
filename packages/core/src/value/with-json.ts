import { types } from "node:util";
import { isPlainObject } from "../runtime/realm.ts";
import { jsonData } from "./json-data.ts";

let isEncoding = false;

const descriptor: PropertyDescriptor = {
  // An application can assign its own method.
  writable: true,
  configurable: true,
  value: function toJSON(this: object): object {
    return resultInJson(this);
  },
};

/**
 * Makes `JSON.stringify()` write the bigints in a recipe's result as decimal strings, and its bytes as the command's
 * `--json` does. The method is an own property that is not enumerable, so spreads and deep equality do not see it. A
 * copy of the result needs another call.
 *
 * Bytes are a string if they are valid UTF-8, and otherwise base64 with a field `encoding`. A `data` field has
 * `encoding` next to it, and any other bytes become `{ data, encoding }`. The codecs see the raw bytes and bigints.
 */
export function withJson<Result extends object>(result: Result): Result {
  return Object.defineProperty(result, "toJSON", descriptor);
}

/**
 * Calls a serializer so that it writes a recipe's result as plain data, with its bigints and bytes. A serializer
 * calls `toJSON()` before its replacer, so a replacer cannot do that. It applies only to the synchronous part of
 * `encode`.
 */
export function withPlainResults<Encoded>(encode: () => Encoded): Encoded {
  const wasEncoding = isEncoding;
  isEncoding = true;
  try {
    return encode();
  } finally {
    isEncoding = wasEncoding;
  }
}

/** Whether a codec writes the result of the value's `toJSON()`. It ignores the method of {@link withJson}. */
export function hasToJson(value: unknown): value is { toJSON(key: string): unknown } {
  const method = (value as { readonly toJSON?: unknown } | null | undefined)?.toJSON;
  return typeof method === "function" && method !== descriptor.value;
}

/**
 * What `toJSON()` of a result returns. Its field `data` gets the sibling `encoding` if it needs one. Any other bytes
 * become an object with those two fields, because a sibling could collide with a field of the application's value.
 */
export function resultInJson(result: object): object {
  if (isEncoding) return result;
  const { data } = result as { readonly data?: unknown };
  return fieldsInJson(types.isUint8Array(data) ? { ...result, ...jsonData(data) } : result, []);
}

function fieldsInJson(object: object, ancestors: readonly object[]): object {
  return Object.fromEntries(Object.entries(object).map(([key, field]) => [key, inJson(field, ancestors)]));
}

/** A circular reference stays as it is, because a logger's serializer has its own way to show one. */
function inJson(value: unknown, ancestors: readonly object[]): unknown {
  if (typeof value === "bigint") return String(value);
  if (types.isUint8Array(value)) return jsonData(value);
  if (typeof value !== "object" || value === null || ancestors.includes(value)) return value;
  const path = [...ancestors, value];
  if (Array.isArray(value)) return value.map((item) => inJson(item, path));
  return isPlainObject(value) && !Object.hasOwn(value, "toJSON") ? fieldsInJson(value, path) : value;
}
