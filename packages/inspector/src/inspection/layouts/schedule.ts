import { joinPath, nodeName, parentPath, wallClockMs } from "@quorate/core/internal";
import { sortContenders } from "@quorate/core/recipe";
import { decodeSchedule, nextRuns, type RunRecord, type ScheduleSpec, type StoredSchedule } from "@quorate/schedule";
import type { ScheduleItem, ScheduleRun } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { decodeText, listParticipants, omittedCount, participantOf, truncate } from "./participant.ts";

const marker = "turn-";
/** A node-cron run in progress, or the znode that shows the spec of a process. */
const run = /^run-[\da-f-]{36}$/;

const maxPast = 100;
const nextCount = 5;
/** The cron parser is very slow on long expressions. */
const maxCronLength = 200;
const minPauseMs = 1_000;

/** Schedules of `@quorate/schedule`, including those of its node-cron adapter. */
export const scheduleLayout: Layout<ScheduleItem> = {
  kind: "schedule",

  itemPathsOf({ path, data }) {
    const name = nodeName(path);
    const isState = (name === "state" || name === "control") && data !== null;
    return isState || run.test(name) || sortContenders([name], marker).length > 0 ? [parentPath(path)] : [];
  },

  itemAt(path, tree) {
    const names = tree.children(path);
    const control = tree.get(joinPath(path, "control"));
    const stored = decodeSchedule(tree.get(joinPath(path, "state"))?.data ?? null, names, control);
    if (stored === undefined) return undefined;
    const contenders = sortContenders(names, marker);
    const participants = listParticipants(contenders, ({ name }) => {
      const znode = tree.get(joinPath(path, name));
      return znode && participantOf(znode, decodeText(znode.data));
    });
    const nextMs = stored.pausedAt === undefined ? nextIn(stored) : [];
    const item: ScheduleItem = {
      kind: "schedule",
      path,
      timetable: describe(stored.timetable),
      past: stored.history.slice(0, maxPast).map(runOf),
      nextMs,
      ...(stored.pausedAt !== undefined && { pausedMs: stored.pausedAt.getTime() }),
      ...(stored.pendingTriggers !== undefined && { pendingTriggers: stored.pendingTriggers.length }),
      ...(stored.timetable === undefined && { external: true }),
      participants,
      ...omittedCount(contenders),
    };
    return { item, untilMs: nextMs[0] && Math.max(nextMs[0], wallClockMs() + minPauseMs) };
  },
};

/** The stored schedule may be invalid, because any client can write it. */
function nextIn({ timetable }: StoredSchedule): readonly number[] {
  try {
    if (timetable === undefined || (timetable.cron?.length ?? 0) > maxCronLength) return [];
    return nextRuns(timetable, nextCount).map((time) => time.getTime());
  } catch {
    return [];
  }
}

function describe(timetable: ScheduleSpec | undefined): string {
  if (timetable === undefined) return "by another scheduler";
  const { cron, timeZone, every } = timetable;
  return truncate(cron === undefined ? `every ${every}` : `${cron} (${timeZone})`);
}

function runOf({ at, by, startedAt, endedAt, outcome, error, triggered }: RunRecord): ScheduleRun {
  const tookMs = startedAt && endedAt && endedAt.getTime() - startedAt.getTime();
  return {
    atMs: at.getTime(),
    outcome,
    by: truncate(by),
    ...(tookMs !== undefined && { tookMs }),
    ...(error !== undefined && { error: truncate(error) }),
    ...(triggered === true && { triggered }),
  };
}
