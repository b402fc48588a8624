import type { CachedNode } from "@quorate/core";
import { fieldsOf } from "@quorate/core/internal";
import { memoize } from "./memoize.ts";

export type Fields = Readonly<Record<string, unknown>>;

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
