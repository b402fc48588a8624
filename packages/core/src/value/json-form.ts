/**
 * The type of a value after the `json` codec has written and read it. A `Date` is a string, an object with `toJSON()` is
 * the result of that method, and methods are gone. A write without a schema rejects a new bigint, and one that
 * another writer has stored may be read as a number. A type that JSON preserves is unchanged.
 */
export type JsonForm<Value> = [Parsed<Value>] extends [Value] ? Value : Parsed<Value>;

type Method = (...args: never) => unknown;

type Parsed<Value> = unknown extends Value
  ? Value
  : Value extends { toJSON(...args: never): infer Json }
    ? ParsedData<Json>
    : ParsedData<Value>;

type ParsedData<Value> = Value extends string | number | boolean | null | undefined
  ? Value
  : Value extends bigint
    ? number | bigint
    : Value extends Method | symbol
      ? undefined
      : Value extends readonly unknown[]
        ? ParsedArray<Value>
        : Value extends object
          ? ParsedObject<Value>
          : Value;

/** The compiler expands a mapped array immediately, which would never end for a recursive type. So only tuples are mapped. */
type ParsedArray<Value extends readonly unknown[]> = Value[number][] extends Value
  ? Value extends unknown[]
    ? ParsedElement<Value[number]>[]
    : readonly ParsedElement<Value[number]>[]
  : { [Index in keyof Value]: ParsedElement<Required<Value>[Index]> };

type ParsedElement<Value> = Value extends undefined ? null : Parsed<Value>;

/** A write accepts only an empty Map or Set. */
type ParsedObject<Value> = Value extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
  ? Record<string, never>
  : Value extends ArrayBufferView
    ? Record<number, number>
    : { [Key in keyof Value as Value[Key] extends Method ? never : Key]: Parsed<Value[Key]> };
