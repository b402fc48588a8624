import type { HoldRecord } from "./view.ts";

/** The maximum number of ended holds that the inspector retains in each group. */
export const maxEndedHolds = 5_000;

/** Limits apply to each group separately, so that a busy lock displaces neither a leadership nor a loss. */
export function holdGroupOf({ kind, end }: HoldRecord): string {
  return `${kind} ${end === "lost"}`;
}
