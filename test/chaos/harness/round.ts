import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { onAbort, pause } from "@quorate/core/internal";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { contenderFrom } from "../history/from-log.ts";
import type { Eviction, History, Register } from "../history/history.ts";
import { type RecipeName, recipes } from "../history/records.ts";
import { type Coverage, coverageOf, lacking, type Minimums } from "../report/coverage.ts";
import type { Fault } from "../schedule/faults.ts";
import type { Schedule } from "../schedule/schedule.ts";
import type { Settings } from "../worker/settings.ts";
import { Arena } from "./arena.ts";
import { injectContenderFault } from "./contender-faults.ts";
import { leftovers } from "./leftovers.ts";
import { injectMemberFault } from "./member-faults.ts";
import { readEvictions, readRegisters } from "./read-back.ts";

export interface RoundOptions {
  readonly ensemble: ZooKeeperEnsemble;
  readonly seed: number;
  readonly schedule: Schedule;
  /** How long faults are injected. This is extended by up to `extraMs` until the minimums are met. */
  readonly faultMs: number;
  readonly extraMs?: number;
  readonly minimums: Minimums;
  /** A further minimum. It receives the contenders' logs so far, without the servers' data. */
  readonly until?: (history: History) => boolean;
  /** The local directory for the logs. It is created if it is missing. */
  readonly directory: string;
  readonly processes?: number;
  /** Default: all recipes, with their real implementations. */
  readonly recipes?: Settings["recipes"];
  /** The fraction of holds that are long. Default 0.05. */
  readonly longHolds?: number;
  /** Called with a log line for each fault. */
  readonly log?: (line: string) => void;
  readonly signal?: AbortSignal;
}

export interface Round {
  readonly history: History;
  readonly coverage: Coverage;
  /** The minimums that were not met. */
  readonly lacking: readonly string[];
}

const limit = 3;
const sessionTimeoutMs = 3_000;
/** The time that the contenders have to acquire each recipe once more and exit. */
const finishBoundMs = 120_000;

/**
 * Starts the contenders, injects faults into them and the ensemble, lets them finish, and returns the combined history.
 */
export async function runRound(options: RoundOptions): Promise<Round> {
  const { ensemble, seed, directory, minimums, signal, processes = 8, longHolds = 0.05 } = options;
  const implementations = options.recipes ?? Object.fromEntries(recipes.map((recipe) => [recipe, "quorate"]));
  await mkdir(directory, { recursive: true });
  const common = { ensemble, seed, processes, limit, longHolds, sessionTimeoutMs, directory };
  await using arena = await Arena.open({ ...common, recipes: implementations });
  const faults: Partial<Record<Fault, number>> = {};
  await injectFaults(arena, options, faults);
  signal?.throwIfAborted();

  await ensemble.ready();
  await Promise.all(arena.slots.map(({ process }) => process.finish(finishBoundMs)));
  const left = await leftovers(arena);
  const { observer, root } = arena;
  const history = historyOf(arena, await readRegisters(observer, root), await readEvictions(observer, root), left);
  await writeFile(
    join(directory, "history.json"),
    JSON.stringify(history, (_, value: unknown) => (typeof value === "bigint" ? String(value) : value)),
  );
  await observer.delete(root, { recursive: true });
  const coverage = coverageOf(history, faults);
  return { history, coverage, lacking: lacking(coverage, minimums) };
}

/** Runs all fault lanes concurrently, until `faultMs` has passed and the minimums are met. */
async function injectFaults(
  arena: Arena,
  options: RoundOptions,
  faults: Partial<Record<Fault, number>>,
): Promise<void> {
  const { schedule, faultMs, extraMs = 240_000, minimums, until = () => true, log = () => {}, signal } = options;
  const over = new AbortController();
  const off = onAbort(signal, () => over.abort());
  const beganAt = performance.now();
  const elapsed = (): number => performance.now() - beganAt;

  const runLane = async <Step extends { readonly fault: Fault; readonly afterMs: number }>(
    steps: Iterable<Step>,
    inject: (step: Step) => Promise<boolean>,
  ): Promise<void> => {
    for (const step of steps) {
      await pause(step.afterMs, over.signal);
      if (over.signal.aborted) return;
      const from = elapsed();
      const tookEffect = await inject(step);
      if (tookEffect) faults[step.fault] = (faults[step.fault] ?? 0) + 1;
      log(`${seconds(from)}..${seconds(elapsed())} ${step.fault}${tookEffect ? "" : " (no effect)"}`);
    }
  };
  const lanes = [
    runLane(schedule.members, (step) => injectMemberFault(arena.ensemble, step, over.signal)),
    ...schedule.contenders.map((lane) => runLane(lane, (step) => injectContenderFault(arena, step, over.signal))),
  ];
  const isEnough = (): boolean => {
    const history = historyOf(arena, [], [], []);
    return lacking(coverageOf(history, faults), minimums).length === 0 && until(history);
  };
  const watch = async (): Promise<void> => {
    await pause(faultMs, over.signal);
    while (!over.signal.aborted && elapsed() < faultMs + extraMs && !isEnough()) await pause(1_000, over.signal);
  };
  try {
    // An error in any lane ends the faults immediately.
    await Promise.race([watch(), ...lanes.map((lane) => lane.then(() => new Promise<never>(() => {})))]);
  } finally {
    off();
    over.abort();
    await Promise.allSettled(lanes);
  }
  await Promise.all(lanes);
}

function historyOf(
  { slots }: Arena,
  registers: readonly Register[],
  evictions: readonly Eviction[],
  left: readonly string[],
): History {
  const contenders = slots.flatMap(({ lives }) =>
    lives.map((life) => {
      const used = Object.keys(life.settings.recipes) as RecipeName[];
      return contenderFrom(life.name, used, life.records(), life.ending ?? { kind: "hung" });
    }),
  );
  return { contenders, registers, evictions, left, limit };
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1).padStart(6)} s`;
}
