import type { Transaction } from "@quorate/core";

/**
 * Twice the maximum history length. With a wider gap, the old records are dropped before new versions reach their
 * numbers.
 */
const maxGap = 2_000;
/** The writes share one request with the value. */
const maxPaddingBytes = 128 * 1024;
const bytesPerWrite = 32;

/** Takes a znode from version `from` to `version`. ZooKeeper cannot set a version, it only counts writes. */
export interface VersionStep {
  readonly from: number;
  /** The number of empty writes before the one that carries the data. Readers never see them. */
  readonly padding: number;
  readonly version: number;
}

/** The step to version `to`, or a single write if the gap is too wide or `to` is not above `from`. */
export function versionStep(path: string, from: number, to: number): VersionStep {
  const gap = to - from - 1;
  const fits = gap > 0 && gap <= maxGap && gap * (bytesPerWrite + Buffer.byteLength(path)) <= maxPaddingBytes;
  const padding = fits ? gap : 0;
  return { from, padding, version: (from + padding + 1) | 0 };
}

export function setAtVersion(transaction: Transaction, path: string, data: Uint8Array, step: VersionStep): void {
  for (let index = 0; index < step.padding; index++) transaction.set(path, null, { version: step.from + index });
  transaction.set(path, data, { version: step.from + step.padding });
}
