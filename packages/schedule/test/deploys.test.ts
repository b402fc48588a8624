import { expect, it } from "vitest";
import { nextStep, type StepContext } from "../src/next-step.ts";
import { isSameSpec, type ScheduleSpec } from "../src/spec.ts";
import { parseState, type ScheduleState } from "../src/state.ts";
import { instant } from "../src/wall-clock.ts";

/** A time in July 2026, whose 10th is a Friday, and the spec that applies from then on. */
type Deploy = readonly [at: string, spec: ScheduleSpec];

const timeOf = (text: string): number => Date.parse(`2026-07-${text}Z`);
const cron = (expression: string, timeZone = "UTC"): ScheduleSpec => ({ cron: expression, timeZone });
const daily = (hour: number, timeZone?: string): ScheduleSpec => cron(`0 ${hour} * * *`, timeZone);

/** The scheduled times of the runs that start. Each state passes through its stored form. */
function runsOf(deploys: readonly Deploy[], until: string, catchUp: StepContext["catchUp"] = "latest"): string[] {
  const runs: string[] = [];
  let stored: ScheduleState | undefined;
  for (const [index, [at, timetable]] of deploys.entries()) {
    const since = timeOf(at);
    const policy = { catchUp, onOverlap: "wait", onInterrupted: "skip", historyLimit: 1 } as const;
    for (let now = since; now < timeOf(deploys[index + 1]?.[0] ?? until); ) {
      const state: ScheduleState = stored ?? { timetable, settledUntil: instant(since), fires: [] };
      const replacesAt = isSameSpec(state.timetable, timetable) ? undefined : since;
      const step = nextStep(state, { ...policy, timetable, since, now, replacesAt, by: "a", run: "turn-1" });
      stored = parseState(JSON.parse(JSON.stringify(step.kind === "wait" ? state : step.state)));
      if (step.kind === "wait") now = step.until;
      if (step.kind === "run") runs.push(step.at.toISOString().slice(8, 16));
    }
  }
  return runs;
}

it.each<[string, ScheduleSpec, ScheduleSpec, string, string[]]>([
  ["to an earlier hour", daily(18), daily(3), "10T12:00", ["09T18:00"]],
  ["from the evening to the next morning", daily(22), daily(4), "10T12:00", ["09T22:00"]],
  ["to a later hour", daily(3), daily(18), "10T12:00", ["09T03:00", "10T03:00", "10T18:00"]],
  ["past midnight", daily(23), daily(1), "10T12:00", ["09T23:00"]],
  ["to a zone in the west", daily(2), daily(2, "America/Los_Angeles"), "10T17:00", ["09T02:00", "10T02:00"]],
  ["to a zone in the east", daily(23), daily(23, "Europe/Berlin"), "10T22:30", ["09T23:00"]],
  ["to times that include a later one", daily(18), cron("0 3,20 * * *"), "10T12:00", ["09T18:00", "10T20:00"]],
  [
    "from times that include an earlier one",
    cron("0 2,18 * * *"),
    daily(9),
    "10T12:00",
    ["09T02:00", "09T18:00", "10T02:00"],
  ],
  ["to an earlier weekday", cron("0 9 * * SAT"), cron("0 9 * * TUE"), "10T12:00", []],
  ["to an earlier day of the month", cron("0 0 20 * *"), cron("0 0 1 * *"), "10T12:00", []],
  ["from an interval beyond all dates", { every: "999999999d" }, { every: "1h" }, "10T22:30", ["10T23:00"]],
])("nextStep() starts no earlier time and every later time if a deploy moves a job %s", (_, old, spec, at, runs) => {
  expect(
    runsOf(
      [
        ["09T01:00", old],
        [at, spec],
      ],
      "10T23:59",
    ),
  ).toEqual(runs);
});

it.each(["latest", "all", "none"] as const)("nextStep() omits no time after a rollback with catchUp %s", (catchUp) => {
  const deploys: Deploy[] = [
    ["10T01:00", daily(18)],
    ["10T12:00", daily(3)],
    ["10T13:00", daily(18)],
  ];
  expect(runsOf(deploys, "12T00:00", catchUp)).toEqual(["10T18:00", "11T18:00"]);
});

it.each([
  ["hour", daily(8)],
  ["time zone", daily(18, "Asia/Tokyo")],
])("nextStep() starts no time from before a schedule existed if its %s is corrected", (_, corrected) => {
  const deploys: Deploy[] = [
    ["10T12:00", daily(18)],
    ["10T12:05", corrected],
  ];
  expect(runsOf(deploys, "11T00:00", "all")).toEqual([]);
});

it("parseState() keeps the rest of a state that has the unused fields moved and restoredUntil", () => {
  const at = instant(timeOf("10T03:00"));
  const fires = [{ at, by: "a", outcome: "done" }];
  const state = { timetable: daily(3), settledUntil: at, fires, started: [[+at, +at]], revision: "5/2" };
  const stored = { ...state, moved: { at: +at, period: "day 20644" }, restoredUntil: at };
  expect(parseState(JSON.parse(JSON.stringify(stored)))).toEqual(state);
});
