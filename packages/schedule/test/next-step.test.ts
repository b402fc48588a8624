import { describe, expect, it } from "vitest";
import { nextStep, type Step, type StepContext } from "../src/next-step.ts";
import type { RunOutcome, ScheduleState, StoredRun } from "../src/state.ts";

/** A time of day on a fixed date. */
function time(text: string): Date {
  return new Date(`2026-01-01T${text}:00.000Z`);
}

function contextAt(now: string, context: Partial<StepContext> & { readonly joined?: string } = {}): StepContext {
  const { joined = "00:00", ...others } = context;
  return {
    timetable: { every: "1h" },
    catchUp: "latest",
    onOverlap: "wait",
    onInterrupted: "skip",
    historyLimit: 10,
    by: "b",
    run: "turn-2",
    now: time(now).getTime(),
    since: time(joined).getTime(),
    ...others,
  };
}

function ran(at: string, startedAt: string, endedAt: string | undefined, outcome: RunOutcome = "done"): StoredRun {
  const end = endedAt === undefined ? {} : { endedAt: time(endedAt) };
  return { at: time(at), by: "a", run: "turn-1", startedAt: time(startedAt), ...end, outcome };
}

function stateOf(settledUntil: string, ...fires: StoredRun[]): ScheduleState {
  return { timetable: { every: "1h" }, settledUntil: time(settledUntil), fires };
}

/** Describes the step, followed by the resulting history, such as `03:00 skipped`. */
function summarize(step: Step): string[] {
  const short = (date: Date): string => date.toISOString().slice(11, 16);
  if (step.kind === "wait") return [`wait until ${short(new Date(step.until))}`];
  const history = step.state.fires.map(({ at, outcome }) => `${short(at)} ${outcome}`);
  return [step.kind === "run" ? `run ${short(step.at)}` : "note", ...history];
}

describe("nextStep() with no late run", () => {
  it("waits for the next scheduled time", () => {
    expect(summarize(nextStep(stateOf("02:00"), contextAt("02:10")))).toEqual(["wait until 03:00"]);
  });

  it("starts the due run and advances settledUntil to it", () => {
    const step = nextStep(stateOf("02:00", ran("02:00", "02:00", "02:01")), contextAt("03:00"));
    expect(summarize(step)).toEqual(["run 03:00", "02:00 done", "03:00 running"]);
    const { state } = step as Step & { kind: "run" };
    expect(state.settledUntil).toEqual(time("03:00"));
    const record = { at: time("03:00"), by: "b", startedAt: time("03:00"), outcome: "running", run: "turn-2" };
    expect(state.fires.at(-1)).toEqual(record);
  });

  it("does not repeat a run that a process with a faster clock has executed", () => {
    expect(summarize(nextStep(stateOf("03:00", ran("03:00", "03:00", "03:01")), contextAt("02:55")))).toEqual([
      "wait until 04:00",
    ]);
  });
});

describe("nextStep() with runs that were missed while no process was up", () => {
  const late = contextAt("05:10", { joined: "05:05" });
  const state = stateOf("02:00");

  it.each([
    ["none", ["note", "03:00 skipped", "04:00 skipped", "05:00 skipped"]],
    ["latest", ["run 05:00", "03:00 skipped", "04:00 skipped", "05:00 running"]],
    ["all", ["run 03:00", "03:00 running"]],
  ] as const)("applies catchUp %s", (catchUp, expected) => {
    expect(summarize(nextStep(state, { ...late, catchUp }))).toEqual(expected);
  });

  it("records at most historyLimit skipped runs", () => {
    const step = nextStep({ ...state, settledUntil: new Date("2020-01-01T00:00:00Z") }, { ...late, historyLimit: 3 });
    expect(summarize(step)).toEqual(["run 05:00", "03:00 skipped", "04:00 skipped", "05:00 running"]);
  });

  it("does not count a run as missed if the process was already waiting when it became due", () => {
    const step = nextStep(state, contextAt("03:01", { joined: "02:59", catchUp: "none" }));
    expect(summarize(step)).toEqual(["run 03:00", "03:00 running"]);
  });
});

describe("nextStep() with runs that became due during another run", () => {
  const state = stateOf("02:00", ran("02:00", "02:00", "04:30"));
  const context = contextAt("04:30");

  it.each([
    ["wait", "latest", ["run 04:00", "02:00 done", "03:00 skipped", "04:00 running"]],
    ["wait", "all", ["run 03:00", "02:00 done", "03:00 running"]],
    ["wait", "none", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
    ["skip", "latest", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
    ["skip", "all", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
  ] as const)("applies onOverlap %s and catchUp %s", (onOverlap, catchUp, expected) => {
    expect(summarize(nextStep(state, { ...context, onOverlap, catchUp }))).toEqual(expected);
  });

  it("with onOverlap skip still starts a run that became due afterwards", () => {
    const step = nextStep(state, contextAt("05:00", { onOverlap: "skip", catchUp: "all" }));
    expect(summarize(step)).toEqual(["run 05:00", "02:00 done", "03:00 skipped", "04:00 skipped", "05:00 running"]);
  });
});

describe("nextStep() with a run whose process has died", () => {
  const state = stateOf("03:00", ran("03:00", "03:00", undefined, "running"));

  it("marks the run as interrupted and does not repeat it with onInterrupted skip", () => {
    expect(summarize(nextStep(state, contextAt("03:10")))).toEqual(["wait until 04:00"]);
    expect(summarize(nextStep(state, contextAt("04:00")))).toEqual(["run 04:00", "03:00 interrupted", "04:00 running"]);
  });

  it("repeats the run before any other with onInterrupted rerun", () => {
    const step = nextStep(state, contextAt("05:10", { onInterrupted: "rerun" }));
    expect(summarize(step)).toEqual(["run 03:00", "03:00 interrupted", "03:00 running"]);
    expect(step).toMatchObject({ state: { settledUntil: time("03:00") } });
  });

  // The last release records no end for a stop, and counts every earlier attempt in `reruns`.
  it.each([
    { last: "a stop of the last release", endedAt: undefined, expected: "note" },
    { last: "a stop of this release", endedAt: "03:20", expected: "run" },
  ])("keeps the last release's count for maxReruns, after $last", ({ endedAt, expected }) => {
    const first = ran("03:00", "03:00", undefined, "interrupted");
    const second = { ...ran("03:00", "03:10", endedAt, "running"), reruns: 1 };
    const context = contextAt("03:30", { onInterrupted: "rerun", maxReruns: 1 });
    expect(nextStep(stateOf("03:00", first, second), context).kind).toBe(expected);
  });
});

describe("nextStep() with a changed spec", () => {
  const halfPast = { cron: "30 * * * *", timeZone: "UTC" };

  it.each([
    ["02:20", ["run 02:30", "02:30 running"]],
    ["02:35", ["wait until 03:30"]],
  ])("applies the new spec from the start of its process at %s", (start, expected) => {
    const since = time(start).getTime();
    const context = contextAt("02:50", { since, replacesAt: time("02:40").getTime(), timetable: halfPast });
    const step = nextStep(stateOf("02:00"), context);
    expect(step).toMatchObject({ kind: "note", state: { timetable: halfPast, settledUntil: time(start) } });
    const { state } = step as Step & { kind: "note" };
    const later = contextAt("02:50", { since, timetable: halfPast });
    expect(summarize(nextStep(state, later))).toEqual(expected);
  });

  it("still starts a run that was due under the previous spec", () => {
    const context = contextAt("03:10", { replacesAt: time("03:05").getTime(), timetable: halfPast });
    const step = nextStep(stateOf("02:00"), context);
    expect(summarize(step)).toEqual(["run 03:00", "03:00 running"]);
  });
});
