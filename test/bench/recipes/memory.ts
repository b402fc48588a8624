export interface Memory {
  /** The JavaScript heap plus external memory. */
  readonly heapBytes: number;
  readonly rssBytes: number;
}

/** This process's memory use, after a garbage collection if `--expose-gc` is set. */
export function memory(): Memory {
  globalThis.gc?.();
  const { heapUsed, external, rss } = process.memoryUsage();
  return { heapBytes: heapUsed + external, rssBytes: rss };
}

/** The growth between two measurements, divided by `count`. */
export function growthOfEach(before: Memory, after: Memory, count: number): Memory {
  return {
    heapBytes: (after.heapBytes - before.heapBytes) / count,
    rssBytes: (after.rssBytes - before.rssBytes) / count,
  };
}
