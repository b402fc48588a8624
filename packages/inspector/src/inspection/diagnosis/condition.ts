import type { Participant, Problem } from "../../view.ts";
import type { ZnodeTree } from "../layouts/layout.ts";
import type { Thresholds } from "./thresholds.ts";
import type { Timeline } from "./timeline.ts";

/** A state of an item that is a problem, or becomes one if it lasts. */
export interface Condition extends Omit<Problem, "kind" | "path"> {
  /** When it becomes a problem, by the servers' clock. Missing if it is one from the start. */
  readonly fromMs?: number;
  /**
   * Set if a healthy recipe passes through this state too, for example during a handover. The condition then counts only
   * if it is seen again a moment later with the same fingerprint.
   */
  readonly fingerprint?: string;
}

export interface DiagnosisContext {
  readonly tree: ZnodeTree;
  readonly timeline: Timeline;
  readonly thresholds: Thresholds;
  /** The servers' time. */
  readonly nowMs: number;
  /** What a watch has seen. A single scan has no such knowledge. */
  readonly observed?: {
    heldSinceMs(holder: Participant): number | undefined;
    /** When this queue last lost an item or a claim, or this group of shards a member. */
    lastDeletionMs(path: string): number | undefined;
  };
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
