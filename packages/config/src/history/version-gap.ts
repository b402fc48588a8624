import type { Transaction } from "@quorate/core";

/**
 * Twice the maximum history length. With a wider gap, the old records are dropped before new versions reach their
 * numbers.
 */
const maxGap = 2_000;
/** The writes share one request with the value. */
const maxPaddingBytes = 128 * 1024;
const bytesPerWrite = 32;

/**
 * Adds the writes that take a znode from version `from` to version `to`; the last one carries the data. ZooKeeper
 * cannot set a version, it only counts writes. Readers never see the intermediate writes. Adds a single write if the
 * gap is too wide or `to` is not above `from`.
 *
 * @returns the znode's new version, and the index of the last write among those added
 */
export function setAtVersion(
  transaction: Transaction,
  path: string,
  data: Uint8Array,
  { from, to }: { readonly from: number; readonly to: number },
): { readonly version: number; readonly index: number } {
  const gap = to - from - 1;
  const fits = gap > 0 && gap <= maxGap && gap * (bytesPerWrite + Buffer.byteLength(path)) <= maxPaddingBytes;
  const padding = fits ? gap : 0;
  for (let index = 0; index < padding; index++) transaction.set(path, null, { version: from + index });
  transaction.set(path, data, { version: from + padding });
  return { version: (from + padding + 1) | 0, index: padding };
}
