import type { Client } from "@quorate/core";
import { callOptionNames } from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode, withDeadline } from "@quorate/core/recipe";
import { controlPath, decodeControl, noControl, pausedSince, pendingTriggers } from "./control.ts";
import { pendingTimes } from "./next-step.ts";
import { type TimeRange, without } from "./started.ts";
import { stateAt } from "./state.ts";
import { unstartedRuns } from "./unstarted.ts";
import { instant } from "./wall-clock.ts";

/**
 * The time of the oldest run that was neither started nor skipped. It needs no quorum sync, so that polling costs no
 * writes.
 */
export function readDueTime(client: Client, path: string, options: CallOptions): Promise<Date | undefined> {
  const op = "dueAt";
  return withDeadline(options, { op, path, options: callOptionNames, client }, async (inner) => {
    const stored = stateAt(client, path);
    const [stateNode, controlNode] = await Promise.all([
      ignoreNoNode(client.get(stored.path, inner)),
      ignoreNoNode(client.get(controlPath(path), inner)),
    ]);
    const control = decodeControl(controlNode) ?? noControl;
    if (stateNode === undefined || pausedSince(control) !== undefined) return undefined;
    const state = (await stored.valueIn(stateNode, op)).value;
    const times = pendingTimes(state);
    const pauses = control.pauses.map(({ from, to = from }): TimeRange => [from, to]);
    const scheduled = times && without(times, pauses).after(state.settledUntil.getTime());
    const unstarted = unstartedRuns(state).map(({ at }) => at.getTime());
    const due = Math.min(
      scheduled ?? Number.POSITIVE_INFINITY,
      ...unstarted,
      ...pendingTriggers(control).map(({ at }) => at),
    );
    return Number.isFinite(due) ? instant(due) : undefined;
  });
}
