import { checkInteger } from "@quorate/core/internal";

/**
 * How long a condition may last before it is a problem, in milliseconds.
 *
 * The servers do not store when a lock changed hands, an item left a queue or a shard lost its owner. Such an event
 * counts from the next write in the subtree, or else from the start of the inspector.
 */
export interface ThresholdOptions {
  /** How late a scheduled or triggered run may start. Default 60,000. */
  readonly overdueAfterMs?: number | undefined;
  /** How long a queue's items may wait while none leaves the queue. Default 30,000. */
  readonly stalledAfterMs?: number | undefined;
  /** How long a lock may be held if it has waiters. Default 300,000. */
  readonly blockedAfterMs?: number | undefined;
  /** How long a shard may have no owner, after any `rebalanceDelayMs`, while its group has members. Default 10,000. */
  readonly unownedAfterMs?: number | undefined;
}

export type Thresholds = { readonly [Name in keyof ThresholdOptions]-?: number };

/** @throws InvalidArgumentError */
export function thresholdsOf(options: ThresholdOptions, context: { op: string; path: string }): Thresholds {
  const checked = (name: keyof Thresholds, defaultMs: number): number =>
    options[name] === undefined ? defaultMs : checkInteger(name, options[name], { min: 1 }, context);
  return {
    overdueAfterMs: checked("overdueAfterMs", 60_000),
    stalledAfterMs: checked("stalledAfterMs", 30_000),
    blockedAfterMs: checked("blockedAfterMs", 300_000),
    unownedAfterMs: checked("unownedAfterMs", 10_000),
  };
}
