import type { JsonForm } from "@quorate/core/internal";

/**
 * The type of a draft without a schema. Each part has its JSON form as stored, and accepts both forms as `set()` does: a
 * `Date` becomes `Date | string`. A type that JSON preserves is unchanged.
 */
export type JsonDraft<Value> = [JsonForm<Value>] extends [Value] ? Value : EitherForm<Value>;

type Method = (...args: never) => unknown;

/** The objects that JSON does not write key by key. */
type Converted = { toJSON: Method } | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | ArrayBufferView;

type EitherForm<Value> = Value extends Converted
  ? Value | JsonForm<Value>
  : Value extends readonly unknown[]
    ? EitherArray<Value>
    : Value extends object
      ? { [Key in keyof Value as Value[Key] extends Method ? never : Key]: JsonDraft<Value[Key]> }
      : Value | JsonForm<Value>;

/** The compiler expands a mapped array immediately, which would never end for a recursive type. So only tuples are mapped. */
type EitherArray<Value extends readonly unknown[]> = Value[number][] extends Value
  ? Value extends unknown[]
    ? JsonDraft<Value[number]>[]
    : readonly JsonDraft<Value[number]>[]
  : { [Index in keyof Value]: JsonDraft<Value[Index]> };
