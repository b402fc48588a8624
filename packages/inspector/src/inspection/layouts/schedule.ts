import { joinPath, nodeName, parentPath, wallClockMs } from "@quorate/core/internal";
import { sortContenders } from "@quorate/core/recipe";
import { decodeSchedule, nextRuns, type RunRecord, type ScheduleSpec, type StoredSchedule } from "@quorate/schedule";
import type { Fire, ScheduleItem } from "../../view.ts";
import type { Layout } from "./layout.ts";
import { moreThan, partyOf, shortened, shownParties, textIn } from "./party.ts";

const marker = "turn-";
const run = /^run-[\da-f-]{36}$/;

const maxPast = 100;
const nextCount = 5;
/** The cron parser is very slow on long expressions. */
const maxCronLength = 200;
const minPauseMs = 1_000;

/** Schedules of `@quorate/schedule`, including those of its node-cron adapter. */
export const scheduleLayout: Layout<ScheduleItem> = {
  kind: "schedule",

  homesOf({ path, data }) {
    const name = nodeName(path);
    const isState = name === "state" && data !== null;
    return isState || run.test(name) || sortContenders([name], marker).length > 0 ? [parentPath(path)] : [];
  },

  itemAt(path, tree) {
    const names = tree.children(path);
    const stored = decodeSchedule(tree.get(joinPath(path, "state"))?.data ?? null, names);
    if (stored === undefined) return undefined;
    const line = sortContenders(names, marker);
    const participants = shownParties(line, ({ name }) => {
      const znode = tree.get(joinPath(path, name));
      return znode && partyOf(znode, textIn(znode.data));
    });
    const nextMs = nextIn(stored);
    const item: ScheduleItem = {
      kind: "schedule",
      path,
      timetable: inWords(stored.timetable),
      past: stored.history.slice(0, maxPast).map(fireOf),
      nextMs,
      participants,
      ...moreThan(line),
    };
    return { item, untilMs: nextMs[0] && Math.max(nextMs[0], wallClockMs() + minPauseMs) };
  },
};

/** The stored schedule may be invalid, because any client can write it. */
function nextIn({ timetable }: StoredSchedule): readonly number[] {
  try {
    if (timetable === undefined || (timetable.cron?.length ?? 0) > maxCronLength) return [];
    return nextRuns(timetable, nextCount).map((fire) => fire.getTime());
  } catch {
    return [];
  }
}

function inWords(timetable: ScheduleSpec | undefined): string {
  if (timetable === undefined) return "by another scheduler";
  const { cron, timeZone, every } = timetable;
  return shortened(cron === undefined ? `every ${every}` : `${cron} (${timeZone})`);
}

function fireOf({ at, by, startedAt, endedAt, outcome }: RunRecord): Fire {
  const tookMs = startedAt && endedAt && endedAt.getTime() - startedAt.getTime();
  return { atMs: at.getTime(), outcome, by: shortened(by), ...(tookMs !== undefined && { tookMs }) };
}
