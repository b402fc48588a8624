/** The common parts of the steps that find out what a schema does with an integer beyond 2^53. */
import { isDeepStrictEqual, types } from "node:util";
import { isPlainData } from "./decoded-size.ts";
import type { SchemaIssue } from "./issues.ts";
import { type Leaf, replaced, valueAt } from "./leaves.ts";
import { groupBy, isReference } from "./values.ts";

/** A schema's result. A valid one includes the input that produced it. */
export type ProbeResult<Value> =
  | { readonly value: Value; readonly input: unknown; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** Yields each input to validate, and returns its conclusion. So one step serves both kinds of schema, sync and async. */
export type Probes<Value, Conclusion = ProbeResult<Value>> = Generator<unknown, Conclusion, ProbeResult<Value>>;

/** Further fields are tried together, which bounds the number of validations. */
const maxFields = 16;

/** The same key of all list items is one field. */
export function fieldsOf<L extends Leaf>(leaves: readonly L[], max: number = maxFields): L[][] {
  const fields = [
    ...groupBy(leaves, ({ path }) => JSON.stringify(path.filter((key) => typeof key === "string"))).values(),
  ];
  return fields.length > max ? [...fields.slice(0, max), fields.slice(max).flat()] : fields;
}

export function withNumbers(value: unknown, leaves: readonly Leaf[]): unknown {
  return replaced(value, leaves, (leaf) => Number(leaf.value));
}

/** The bigint that has the exact value of the rounded number. */
export function nearest({ value }: Leaf<bigint>): bigint {
  return Number.isFinite(Number(value)) ? BigInt(Number(value)) : value;
}

/** A `BigInt` object has the integer's digits, but no type that a schema names. Only an open part delivers it unchanged. */
export function boxed({ value }: Leaf<bigint | number>): object {
  return Object(BigInt(String(value))) as object;
}

/** The paths at which two outputs differ. A number equals a bigint that prints the same digits. */
export function differences(one: unknown, other: unknown, path = "", seen: Set<unknown> = new Set()): string[] {
  if (isNumeric(one) && isNumeric(other)) return String(one) === String(other) ? [] : [path];
  const [fields, others] = [contentOf(one), contentOf(other)];
  if (fields === undefined || others === undefined || Array.isArray(one) !== Array.isArray(other) || seen.has(one))
    return isDeepStrictEqual(one, other) ? [] : [path];
  seen.add(one);
  return [...new Set([...Object.keys(fields), ...Object.keys(others)])].flatMap((key) =>
    differences(valueAt(fields, [key]), valueAt(others, [key]), `${path}/${key}`, seen),
  );
}

/** The strings, numbers and bigints of an output, also those in its collections and instances. */
export function scalarsIn(output: unknown): Set<unknown> {
  return new Set(partsIn(output).filter((part) => !isReference(part)));
}

/** An output and everything in it. */
export function partsIn(output: unknown): unknown[] {
  const parts = new Set([output]);
  for (const part of parts) for (const item of Object.values(contentOf(part) ?? [])) parts.add(item);
  return [...parts];
}

/** Undefined for a value whose content is not in keys or entries, such as a date. */
function contentOf(value: unknown): object | undefined {
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return undefined;
  if (isPlainData(value)) return value;
  if (types.isMap(value) || types.isSet(value)) return [...value];
  return types.isDate(value) || Object.keys(value).length === 0 ? undefined : value;
}

const isNumeric = (value: unknown): boolean =>
  typeof value === "number" || typeof value === "bigint" || types.isBigIntObject(value);
