import { getHeapStatistics } from "node:v8";
import { isPlainData } from "./decoded-size.ts";
import { addField } from "./values.ts";

/**
 * Schema libraries collect an issue for each bad item, and a million issues exhaust the heap. So a large value is
 * validated in samples first, which show how many issues the whole value would have.
 */

/** Each sample has every nth item of the outermost large collections. The coarser one comes first. */
export const sampleStrides: readonly number[] = [256, 16];
const minItemsInSample = 4;
const largeValueCount = 20_000;
/** With a margin: arktype needs the most. */
const bytesPerIssue = 4_096;

export function maxSchemaIssues(): number {
  return Math.floor(getHeapStatistics().heap_size_limit / bytesPerIssue);
}

/**
 * Stops counting as soon as the result is known.
 *
 * @param maxCount an upper bound of the number of its parts
 */
export function isLarge(value: unknown, maxCount: number = Infinity): boolean {
  if (maxCount <= largeValueCount) return false;
  let count = 0;
  for (const pending = [value]; pending.length > 0; ) {
    const next = pending.pop();
    if (typeof next !== "object" || next === null || !isPlainData(next)) continue;
    const items: readonly unknown[] = Array.isArray(next) ? next : Object.values(next);
    count += items.length;
    if (count > largeValueCount) return true;
    for (const item of items) if (typeof item === "object") pending.push(item);
  }
  return false;
}

/** A copy, because a schema may change its input. */
export function sampleOf(value: unknown, stride: number, copies: Map<object, object> = new Map()): unknown {
  if (typeof value !== "object" || value === null || !isPlainData(value)) return value;
  const known = copies.get(value);
  if (known !== undefined) return known;
  const keys = Array.isArray(value) ? undefined : Object.keys(value);
  const { length } = keys ?? (value as readonly unknown[]);
  const step = length >= stride * minItemsInSample ? stride : 1;
  const copy = keys === undefined ? [] : {};
  copies.set(value, copy);
  for (let index = 0; index < length; index += step) {
    const item = sampleOf(Reflect.get(value, keys?.[index] ?? index), stride / step, copies);
    addField(copy, keys?.[index] ?? index / step, item);
  }
  return copy;
}
