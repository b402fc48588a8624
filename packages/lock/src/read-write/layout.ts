import { nodeName } from "@quorate/core/internal";
import { sortContenders, type WaitQueue } from "@quorate/core/recipe";

/** Curator's markers for readers and writers, which share one wait queue. */
export const readMarker = "__READ__";
export const writeMarker = "__WRIT__";

/** A reader waits for the nearest earlier writer. */
export function readerQueue(directory: string): WaitQueue {
  return { ...writerQueue(directory), marker: readMarker, others: [writeMarker], waitsFor: writeMarker };
}

/** A writer waits for its immediate predecessor. */
export function writerQueue(directory: string): WaitQueue {
  return { directory, marker: writeMarker, others: [readMarker], sharesPositions: true, reportsSharedPositions: true };
}

/**
 * The sequence number that orders a contender. A nested hold has the number of its owner's first hold, as in Curator.
 */
export function sequenceOf(path: string): number {
  return sortContenders([nodeName(path)], readMarker, writeMarker)[0]?.sequence ?? 0;
}

/** Formats the number as the server does, with `%010d`. */
export function formatSequence(sequence: number): string {
  return sequence < 0 ? `-${String(-sequence).padStart(9, "0")}` : String(sequence).padStart(10, "0");
}
