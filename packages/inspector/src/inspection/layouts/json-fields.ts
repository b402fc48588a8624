import type { CachedNode } from "@quorate/core";
import { memoize } from "./memoize.ts";

export type Fields = Readonly<Record<string, unknown>>;

/** The fields of a value. Empty unless it is an object. */
export function fieldsOf(value: unknown): Fields {
  return typeof value === "object" && value !== null ? (value as Fields) : {};
}

const parsed = memoize(({ data }): Fields => {
  try {
    return data?.[0] === 0x7b ? fieldsOf(JSON.parse(Buffer.from(data).toString())) : {};
  } catch {
    return {};
  }
});

/** The fields of the JSON object in a znode. Empty if the znode is missing or has other data. */
export function fieldsIn(znode: CachedNode | undefined): Fields {
  return znode === undefined ? {} : parsed(znode);
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
