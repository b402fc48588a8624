import { isDeepStrictEqual, types } from "node:util";
import {
  type DecodeResult,
  Format,
  isPlainObject,
  isPromise,
  type LoadedCodec,
  type MaybePromise,
  type Schema,
} from "@quorate/core/internal";
import { isShared } from "./values.ts";

/** What an object shows without a call of its getters, which may change it. */
interface State {
  readonly fields: ReadonlyMap<unknown, unknown>;
  /** The result of an instance's `toJSON()`. */
  readonly json: string | undefined;
  /** Whether the instance has a state that is not in `fields`. */
  readonly hasPrivateState: boolean;
  /** `json`, or else the result of `toString()` if `hasPrivateState`. */
  readonly text: string | undefined;
}

/** For each decoded instance, the schema's input at the same key; undefined if there is none. */
const inputs = new WeakMap<object, unknown>();
/** The states of a tree's instances and their parts, before the application could fill their caches. */
const initialStates = new WeakMap<object, State>();

/** A format that records what `isEqual()` needs to know about the instances in its values. */
export class ConfigFormat<Value> extends Format<Value> {
  readonly #createsInstances: boolean;
  readonly #recordsStates: boolean;

  constructor(
    codec: LoadedCodec,
    schema: Schema<Value> | undefined,
    { recordsStates = false }: { readonly recordsStates?: boolean } = {},
  ) {
    super(codec, schema);
    this.#createsInstances = schema !== undefined || codec.name.startsWith("own:");
    this.#recordsStates = recordsStates;
  }

  override validate(decoded: unknown): MaybePromise<DecodeResult<Value>> {
    const result = super.validate(decoded);
    return isPromise(result) ? result.then((late) => this.#record(late, decoded)) : this.#record(result, decoded);
  }

  #record(result: DecodeResult<Value>, decoded: unknown): DecodeResult<Value> {
    if (result.kind !== "value" || !this.#createsInstances) return result;
    try {
      const instances = instancesIn(result.value, decoded);
      for (const [instance, input] of instances) inputs.set(instance, input === instance ? undefined : input);
      if (this.#recordsStates) recordStates(new Set(instances.keys()));
    } catch {
      // A proxy may throw. Without a record, the comparison reads the instance itself.
    }
    return result;
  }
}

function recordStates(objects: Set<unknown>): void {
  for (const item of objects) {
    if (!isObject(item) || initialStates.has(item)) continue;
    const state = stateOf(item);
    initialStates.set(item, state);
    for (const inner of state.fields.values()) objects.add(inner);
  }
}

/** Maps the class instances in a value, which `copyOf()` shares with the copy, to the part of `input` at their key. */
export function instancesIn(value: unknown, input?: unknown): Map<object, unknown> {
  const instances = new Map<object, unknown>();
  const objects = new Map(isObject(value) ? [[value, input]] : []);
  for (const [item, data] of objects) {
    if (isShared(item)) {
      instances.set(item, data);
      continue;
    }
    // The indexes of a filtered array do not match those of its input.
    const isAligned = isObject(data) && fieldOf(data, "length") === fieldOf(item, "length");
    for (const [key, inner] of fieldsOf(item)) {
      if (isObject(inner)) objects.set(inner, isAligned ? fieldOf(data, key) : undefined);
    }
  }
  return instances;
}

/**
 * The purpose of a comparison, which decides how private state counts.
 *
 * - `versions`: two versions of a tree, as they were decoded. In doubt, they differ.
 * - `draft`: the value before and after the callback of `update()`. In doubt, a new or moved instance differs.
 * - `result`: a draft and the value of the edited document. In doubt, they are equal.
 */
export type Comparison = "versions" | "draft" | "result";

/** Like `isDeepStrictEqual()`, which misses private fields and takes a filled cache for a change. */
export function isEqual(first: unknown, second: unknown, comparison: Comparison): boolean {
  if (!isObject(first) || instancesIn(first).size === 0) return isDeepStrictEqual(first, second);
  const results = new Map<object, Map<object, boolean>>();
  const read = (item: object): State => (comparison === "versions" && initialStates.get(item)) || stateOf(item);
  const equal = (a: unknown, b: unknown): boolean => {
    if (a === b || !isObject(a) || !isObject(b)) return Object.is(a, b);
    if (Object.getPrototypeOf(a) !== Object.getPrototypeOf(b)) return false;
    if (hasNativeState(a)) return isDeepStrictEqual(a, b);
    if (types.isDate(a) && types.isDate(b) && !Object.is(a.getTime(), b.getTime())) return false;
    const known = results.get(a) ?? new Map<object, boolean>();
    if (!known.has(b)) {
      // A circular reference finds the provisional result.
      results.set(a, known.set(b, true));
      known.set(b, equalObjects(a, b));
    }
    return known.get(b) === true;
  };
  const equalObjects = (a: object, b: object): boolean => {
    const [ofA, ofB] = [read(a), read(b)];
    if (ofA.text !== ofB.text) return false;
    if (comparison !== "result" && inputs.has(a) && inputs.has(b) && !equal(inputs.get(a), inputs.get(b))) return false;
    // Only the result of toJSON() would be written.
    if (comparison !== "versions" && ofA.json !== undefined) return true;
    const isOpaque = ofA.hasPrivateState && ofA.text === undefined;
    if (comparison === "versions" && isOpaque && (ofA.fields.size === 0 || inputs.get(a) === undefined)) return false;
    if (comparison === "draft" && isOpaque && inputs.has(a) !== inputs.has(b)) return false;
    if (equalFields(ofA, ofB)) return true;
    if (comparison === "versions" || !isShared(a)) return false;
    // The callback may have printed an instance that caches its text. Printing both makes their fields equal again.
    const text = resultOf(a, "toString");
    return text !== undefined && text === resultOf(b, "toString") && equalFields(stateOf(a), stateOf(b));
  };
  const equalFields = ({ fields: a }: State, { fields: b }: State): boolean =>
    a.size === b.size && [...a].every(([key, item]) => b.has(key) && equal(item, b.get(key)));
  return equal(first, second);
}

/**
 * The value with the instances of its twin, a second decoding of the same data. Where the two differ, as they do in a
 * default that the schema generates, the value's own part stays.
 */
export function withInstancesOf(value: unknown, twin: unknown, around: readonly object[] = []): unknown {
  if (typeof value !== "object" || value === null || around.includes(value)) return value;
  if (isEqual(value, twin, "draft")) return twin;
  if (isShared(value)) return value;
  const part = (item: unknown, key: string | number): unknown =>
    withInstancesOf(item, Reflect.get(Object(twin) as object, key), [...around, value]);
  if (Array.isArray(value)) return value.map(part);
  if (!isPlainObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, part(item, key)]));
}

/** Whether only Node.js can compare the object's content. */
function hasNativeState(item: object): boolean {
  const { isAnyArrayBuffer, isArrayBufferView, isCryptoKey, isKeyObject, isNativeError } = types;
  return [isAnyArrayBuffer, isArrayBufferView, isCryptoKey, isKeyObject, isNativeError].some((is) => is(item));
}

function stateOf(item: object): State {
  const fields = new Map(fieldsOf(item));
  const isInstance = isShared(item) && !ArrayBuffer.isView(item);
  const hasPrivateState = isInstance && (fields.size === 0 || usesPrivateNames(item));
  const json = isInstance ? resultOf(item, "toJSON") : undefined;
  return { fields, json, hasPrivateState, text: json ?? (hasPrivateState ? resultOf(item, "toString") : undefined) };
}

/** The enumerable data properties, and the entries of a map or a set. */
function* fieldsOf(item: object): Generator<[PropertyKey, unknown]> {
  if (ArrayBuffer.isView(item)) return;
  if (types.isMap(item) || types.isSet(item)) yield [Symbol.iterator, [...item]];
  for (const key of Reflect.ownKeys(item)) {
    const field = Object.getOwnPropertyDescriptor(item, key);
    if (field?.enumerable === true && "value" in field) yield [key, field.value];
  }
}

function fieldOf(item: object, key: PropertyKey): unknown {
  return Object.getOwnPropertyDescriptor(item, key)?.value;
}

/** Reflection cannot list private fields, but the source of a class shows their use. */
function usesPrivateNames(item: object): boolean {
  const prototype = Object.getPrototypeOf(item) as object | null;
  return (
    prototype !== null && (String(fieldOf(prototype, "constructor")).includes("this.#") || usesPrivateNames(prototype))
  );
}

/** The result of a method as JSON; undefined if the class does not define the method, or if it throws. */
function resultOf(instance: object, name: "toJSON" | "toString"): string | undefined {
  try {
    const method: unknown = Reflect.get(instance, name);
    const result = typeof method === "function" ? JSON.stringify(method.call(instance)) : undefined;
    return result?.startsWith('"[object ') ? undefined : result;
  } catch {
    return undefined;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}
