import { describe, expect, it } from "vitest";
import { nextStep, type Step, type StepContext } from "../src/next-step.ts";
import type { RunOutcome, ScheduleState, StoredRun } from "../src/state.ts";

/** A time of day on a fixed date. */
function time(text: string): Date {
  return new Date(`2026-01-01T${text}:00.000Z`);
}

function turnAt(now: string, turn: Partial<StepContext> & { readonly there?: string } = {}): StepContext {
  const { there = "00:00", ...others } = turn;
  return {
    timetable: { every: "1h" },
    catchUp: "latest",
    onOverlap: "wait",
    onInterrupted: "skip",
    historyLimit: 10,
    by: "b",
    run: "turn-2",
    now: time(now).getTime(),
    since: time(there).getTime(),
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
function inWords(step: Step): string[] {
  const short = (date: Date): string => date.toISOString().slice(11, 16);
  if (step.kind === "wait") return [`wait until ${short(new Date(step.until))}`];
  const told = step.state.fires.map(({ at, outcome }) => `${short(at)} ${outcome}`);
  return [step.kind === "run" ? `run ${short(step.at)}` : "note", ...told];
}

describe("nextStep() with no late run", () => {
  it("waits for the next scheduled time", () => {
    expect(inWords(nextStep(stateOf("02:00"), turnAt("02:10")))).toEqual(["wait until 03:00"]);
  });

  it("starts the due run and advances settledUntil to it", () => {
    const step = nextStep(stateOf("02:00", ran("02:00", "02:00", "02:01")), turnAt("03:00"));
    expect(inWords(step)).toEqual(["run 03:00", "02:00 done", "03:00 running"]);
    const { state } = step as Step & { kind: "run" };
    expect(state.settledUntil).toEqual(time("03:00"));
    const fire = { at: time("03:00"), by: "b", startedAt: time("03:00"), outcome: "running", run: "turn-2" };
    expect(state.fires.at(-1)).toEqual(fire);
  });

  it("does not repeat a run that a process with a faster clock has executed", () => {
    expect(inWords(nextStep(stateOf("03:00", ran("03:00", "03:00", "03:01")), turnAt("02:55")))).toEqual([
      "wait until 04:00",
    ]);
  });
});

describe("nextStep() with runs that were missed while no process was up", () => {
  const late = turnAt("05:10", { there: "05:05" });
  const state = stateOf("02:00");

  it.each([
    ["none", ["note", "03:00 skipped", "04:00 skipped", "05:00 skipped"]],
    ["latest", ["run 05:00", "03:00 skipped", "04:00 skipped", "05:00 running"]],
    ["all", ["run 03:00", "03:00 running"]],
  ] as const)("applies catchUp %s", (catchUp, words) => {
    expect(inWords(nextStep(state, { ...late, catchUp }))).toEqual(words);
  });

  it("records at most historyLimit skipped runs", () => {
    const step = nextStep({ ...state, settledUntil: new Date("2020-01-01T00:00:00Z") }, { ...late, historyLimit: 3 });
    expect(inWords(step)).toEqual(["run 05:00", "03:00 skipped", "04:00 skipped", "05:00 running"]);
  });

  it("does not count a run as missed if the process was already waiting when it became due", () => {
    const step = nextStep(state, turnAt("03:01", { there: "02:59", catchUp: "none" }));
    expect(inWords(step)).toEqual(["run 03:00", "03:00 running"]);
  });
});

describe("nextStep() with runs that became due during another run", () => {
  const state = stateOf("02:00", ran("02:00", "02:00", "04:30"));
  const turn = turnAt("04:30");

  it.each([
    ["wait", "latest", ["run 04:00", "02:00 done", "03:00 skipped", "04:00 running"]],
    ["wait", "all", ["run 03:00", "02:00 done", "03:00 running"]],
    ["wait", "none", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
    ["skip", "latest", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
    ["skip", "all", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
  ] as const)("applies onOverlap %s and catchUp %s", (onOverlap, catchUp, words) => {
    expect(inWords(nextStep(state, { ...turn, onOverlap, catchUp }))).toEqual(words);
  });

  it("with onOverlap skip still starts a run that became due afterwards", () => {
    const step = nextStep(state, turnAt("05:00", { onOverlap: "skip", catchUp: "all" }));
    expect(inWords(step)).toEqual(["run 05:00", "02:00 done", "03:00 skipped", "04:00 skipped", "05:00 running"]);
  });
});

describe("nextStep() with a run whose process has died", () => {
  const state = stateOf("03:00", ran("03:00", "03:00", undefined, "running"));

  it("marks the run as interrupted and does not repeat it with onInterrupted skip", () => {
    expect(inWords(nextStep(state, turnAt("03:10")))).toEqual(["wait until 04:00"]);
    expect(inWords(nextStep(state, turnAt("04:00")))).toEqual(["run 04:00", "03:00 interrupted", "04:00 running"]);
  });

  it("repeats the run before any other with onInterrupted rerun", () => {
    const step = nextStep(state, turnAt("05:10", { onInterrupted: "rerun" }));
    expect(inWords(step)).toEqual(["run 03:00", "03:00 interrupted", "03:00 running"]);
    expect(step).toMatchObject({ state: { settledUntil: time("03:00") } });
  });
});

describe("nextStep() with a changed spec", () => {
  const halfPast = { cron: "30 * * * *", timeZone: "UTC" };

  it("applies the new spec from the time at which its process joined", () => {
    const step = nextStep(stateOf("02:00"), turnAt("02:50", { there: "02:40", timetable: halfPast }));
    expect(step).toMatchObject({ kind: "note", state: { timetable: halfPast, settledUntil: time("02:40") } });
    const { state } = step as Step & { kind: "note" };
    const later = turnAt("02:50", { there: "02:40", timetable: halfPast });
    expect(inWords(nextStep(state, later))).toEqual(["wait until 03:30"]);
  });

  it("still starts a run that was due under the previous spec", () => {
    const turn = turnAt("03:10", { there: "03:05", timetable: halfPast });
    const step = nextStep(stateOf("02:00"), turn);
    expect(inWords(step)).toEqual(["run 03:00", "03:00 running"]);
  });
});
