import type { Participant, Problem } from "../../view.ts";
import type { ZnodeTree } from "../layouts/layout.ts";
import type { Thresholds } from "./thresholds.ts";
import type { Timeline, TimeRange } from "./timeline.ts";

/** A state of an item that is a problem, or becomes one if it lasts. */
export interface Condition extends Omit<Problem, "kind" | "path"> {
  /** When it is certain to be a problem, by the servers' clock. Missing if it is one from the start. */
  readonly fromMs?: number;
  /** When it may already be a problem, if the znodes do not date the last progress exactly. Default `fromMs`. */
  readonly suspectFromMs?: number;
  /**
   * Set if a healthy recipe passes through this state too, for example during a handover. The condition then counts
   * only if it is seen again a moment later with the same fingerprint. Any progress changes the fingerprint.
   */
  readonly fingerprint?: string;
}

export interface DiagnosisContext {
  readonly tree: ZnodeTree;
  readonly timeline: Timeline;
  /** The servers' time after the read that the timeline describes. */
  readonly readMs: number;
  readonly thresholds: Thresholds;
  /** The servers' time. */
  readonly nowMs: number;
  /** What a watch has seen. A single scan has no such knowledge. */
  readonly observed?: {
    heldSinceMs(holder: Participant): number | undefined;
    /** When a directory of this queue or group of shards last lost a child. */
    lastDeletionMs(path: string, directory: string): number | undefined;
    /** When the first attempt without a result was seen, since a job of this queue last ended. */
    firstAttemptMs(path: string): number | undefined;
  };
}

/** When any of an item's directories last lost a child, according to the znodes and to what a watch has seen. */
export function lastDeletion(path: string, directories: readonly string[], context: DiagnosisContext): TimeRange {
  const { timeline, readMs, observed } = context;
  let [earliestMs, latestMs] = [0, 0];
  for (const directory of directories) {
    const stored = timeline.lastDeletion(directory);
    const seenMs = observed?.lastDeletionMs(path, directory) ?? 0;
    earliestMs = Math.max(earliestMs, seenMs, stored.earliestMs);
    latestMs = Math.max(latestMs, seenMs, Math.min(stored.latestMs, readMs));
  }
  return { earliestMs, latestMs };
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
