import { tryParseJson } from "@quorate/core/internal";
import { pendingTimes } from "./next-step.ts";
import { parseState } from "./state.ts";
import { instant } from "./wall-clock.ts";

/**
 * The first scheduled time that has been neither started nor skipped, for tools that detect an overdue schedule.
 * Ignores pauses and triggers. Returns undefined if there is no such time.
 *
 * @param data the data of the schedule's `state` znode
 * @internal
 */
export function firstPendingRun(data: Uint8Array | null): Date | undefined {
  const state = parseState(tryParseJson(data));
  const at = state && pendingTimes(state)?.after(state.settledUntil.getTime());
  return at === undefined ? undefined : instant(at);
}
