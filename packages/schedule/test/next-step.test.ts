import { describe, expect, it } from "vitest";
import { nextStep, type Step, type StepContext } from "../src/next-step.ts";
import type { RunOutcome, ScheduleState, StoredRun } from "../src/state.ts";

/** Of one day. */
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

/** What happens, and what the history tells then: `03:00 skipped`. */
function inWords(step: Step): string[] {
  const short = (date: Date): string => date.toISOString().slice(11, 16);
  if (step.kind === "wait") return [`wait until ${short(new Date(step.until))}`];
  const told = step.state.fires.map(({ at, outcome }) => `${short(at)} ${outcome}`);
  return [step.kind === "run" ? `run ${short(step.at)}` : "note", ...told];
}

describe("on time", () => {
  it("waits for the next fire", () => {
    expect(inWords(nextStep(stateOf("02:00"), turnAt("02:10")))).toEqual(["wait until 03:00"]);
  });

  it("runs it, and nothing up to it is open any more", () => {
    const step = nextStep(stateOf("02:00", ran("02:00", "02:00", "02:01")), turnAt("03:00"));
    expect(inWords(step)).toEqual(["run 03:00", "02:00 done", "03:00 running"]);
    const { state } = step as Step & { kind: "run" };
    expect(state.settledUntil).toEqual(time("03:00"));
    const fire = { at: time("03:00"), by: "b", startedAt: time("03:00"), outcome: "running", run: "turn-2" };
    expect(state.fires.at(-1)).toEqual(fire);
  });

  it("does not run again what a clock ahead of this one has run", () => {
    expect(inWords(nextStep(stateOf("03:00", ran("03:00", "03:00", "03:01")), turnAt("02:55")))).toEqual([
      "wait until 04:00",
    ]);
  });
});

describe("fires that nobody was there for", () => {
  const late = turnAt("05:10", { there: "05:05" });
  const state = stateOf("02:00");

  it.each([
    ["none", ["note", "03:00 skipped", "04:00 skipped", "05:00 skipped"]],
    ["latest", ["run 05:00", "03:00 skipped", "04:00 skipped", "05:00 running"]],
    ["all", ["run 03:00", "03:00 running"]],
  ] as const)("with catchUp %s", (catchUp, words) => {
    expect(inWords(nextStep(state, { ...late, catchUp }))).toEqual(words);
  });

  it("are no more than the history keeps, however many there were", () => {
    const step = nextStep({ ...state, settledUntil: new Date("2020-01-01T00:00:00Z") }, { ...late, historyLimit: 3 });
    expect(inWords(step)).toEqual(["run 05:00", "03:00 skipped", "04:00 skipped", "05:00 running"]);
  });

  it("are others than those for which the process waited in line", () => {
    const step = nextStep(state, turnAt("03:01", { there: "02:59", catchUp: "none" }));
    expect(inWords(step)).toEqual(["run 03:00", "03:00 running"]);
  });
});

describe("fires that came while another one ran", () => {
  const state = stateOf("02:00", ran("02:00", "02:00", "04:30"));
  const turn = turnAt("04:30");

  it.each([
    ["wait", "latest", ["run 04:00", "02:00 done", "03:00 skipped", "04:00 running"]],
    ["wait", "all", ["run 03:00", "02:00 done", "03:00 running"]],
    ["wait", "none", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
    ["skip", "latest", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
    ["skip", "all", ["note", "02:00 done", "03:00 skipped", "04:00 skipped"]],
  ] as const)("with onOverlap %s and catchUp %s", (onOverlap, catchUp, words) => {
    expect(inWords(nextStep(state, { ...turn, onOverlap, catchUp }))).toEqual(words);
  });

  it("do not take those along that came later", () => {
    const step = nextStep(state, turnAt("05:00", { onOverlap: "skip", catchUp: "all" }));
    expect(inWords(step)).toEqual(["run 05:00", "02:00 done", "03:00 skipped", "04:00 skipped", "05:00 running"]);
  });
});

describe("a fire whose process is gone", () => {
  const state = stateOf("03:00", ran("03:00", "03:00", undefined, "running"));

  it("is left as it is with skip", () => {
    expect(inWords(nextStep(state, turnAt("03:10")))).toEqual(["wait until 04:00"]);
    expect(inWords(nextStep(state, turnAt("04:00")))).toEqual(["run 04:00", "03:00 interrupted", "04:00 running"]);
  });

  it("runs again at once with rerun, before any other", () => {
    const step = nextStep(state, turnAt("05:10", { onInterrupted: "rerun" }));
    expect(inWords(step)).toEqual(["run 03:00", "03:00 interrupted", "03:00 running"]);
    expect(step).toMatchObject({ state: { settledUntil: time("03:00") } });
  });
});

describe("another timetable", () => {
  const halfPast = { cron: "30 * * * *", timeZone: "UTC" };

  it("counts from the moment its process came", () => {
    const step = nextStep(stateOf("02:00"), turnAt("02:50", { there: "02:40", timetable: halfPast }));
    expect(step).toMatchObject({ kind: "note", state: { timetable: halfPast, settledUntil: time("02:40") } });
    const { state } = step as Step & { kind: "note" };
    const later = turnAt("02:50", { there: "02:40", timetable: halfPast });
    expect(inWords(nextStep(state, later))).toEqual(["wait until 03:30"]);
  });

  it("does not lose what was due by the one before", () => {
    const turn = turnAt("03:10", { there: "03:05", timetable: halfPast });
    const step = nextStep(stateOf("02:00"), turn);
    expect(inWords(step)).toEqual(["run 03:00", "03:00 running"]);
  });
});
