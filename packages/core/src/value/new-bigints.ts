/**
 * Without a schema, a write rejects every new bigint. A reader would get a number or a bigint depending on the digits,
 * so accepting some would let a program pass its tests, and fail for a later id.
 */
import { types } from "node:util";
import { isPlainData } from "./decoded-size.ts";
import type { ValueIssue } from "./issues.ts";
import { type Leaf, leavesOf } from "./leaves.ts";
import { isBigint } from "./long-integers.ts";
import { hasToJson } from "./with-json.ts";

const message =
  "is a bigint, which needs a schema; convert it with String(), or give the writer a schema with z.coerce.bigint()";

/**
 * @param parts the parts of a value that may be bigints, such as its losses
 * @param stored the value that the write replaces. Its bigints are not new under any key, because they may have moved.
 */
export function findNewBigint(parts: readonly Leaf[], stored?: unknown): ValueIssue | undefined {
  const found = withoutStoredBigints(parts, stored)[0];
  return found && { message, path: found.path };
}

/** The parts that are bigints, except for those that `stored` has too. */
export function withoutStoredBigints<Part extends Leaf>(parts: readonly Part[], stored: unknown): Part[] {
  const known = new Set(leavesOf(stored, isBigint).map(({ value }) => value));
  return parts.filter(({ value }) => isBigint(value) && !known.has(value));
}

/** A fast test that most values fail. Only a codec shows what an instance holds. The value must not be circular. */
export function mayHaveBigint(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return isBigint(value);
  if (!isPlainData(value)) return !types.isDate(value) && !ArrayBuffer.isView(value);
  if (hasToJson(value)) return true;
  if (Array.isArray(value)) return value.some(mayHaveBigint);
  // Object.values() is much slower for a large object.
  return Object.keys(value).some((key) => mayHaveBigint(Reflect.get(value, key)));
}
