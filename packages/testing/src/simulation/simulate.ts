import { AsyncLocalStorage } from "node:async_hooks";
import { types } from "node:util";
import { InvalidArgumentError } from "@quorate/core";
import { isSimulationRunning } from "@quorate/core/internal";
import { QuorateError } from "@quorate/protocol";
import type { Course } from "./faults/draw-faults.ts";
import { takeOver } from "./time/takeover.ts";
import { SimulatedWorld, type World } from "./world.ts";

export interface SimulateOptions {
  /** The number of worlds, each with the next seed. Default 100, or 1 with a seed alone. */
  readonly runs?: number;
  /** The first seed. Default 1, so that a test that has passed passes again. */
  readonly seed?: number;
}

/** A run failed: `cause` is the error of its body, or of one of its processes. */
export class SimulationError extends QuorateError {
  static override readonly name: string = "SimulationError";
  readonly code = "SIMULATION";
  /** Repeats the run: `simulate({ seed }, ...)`. */
  readonly seed: number;
  /** The last events of the run with the fewest faults that still fails, one on each line. */
  readonly timeline: string;

  constructor(seed: number, timeline: string, cause: unknown) {
    const reason = cause instanceof Error || types.isNativeError(cause) ? cause.message : String(cause);
    super(`${reason}\n\n${timeline}\n\nsimulate({ seed: ${seed} }, ...) repeats it`, { cause });
    this.seed = seed;
    this.timeline = timeline;
  }
}

/**
 * Runs `body` in one world after the other, each with its own order of events and faults.
 *
 * @throws SimulationError of the first run that fails; InvalidArgumentError, also while another simulation runs in this thread
 */
export async function simulate(
  { seed, runs = seed === undefined ? 100 : 1 }: SimulateOptions,
  body: (world: World) => unknown,
): Promise<void> {
  if (!(Number.isSafeInteger(runs) && runs > 0)) throw new InvalidArgumentError(`runs: ${runs} is no count`);
  const first = seed ?? 1;
  if (!Number.isSafeInteger(first)) throw new InvalidArgumentError(`seed: ${first} is no whole number`);
  if (isSimulationRunning()) {
    throw new InvalidArgumentError("another simulation has the clocks of this thread: run one after the other");
  }
  // The asynchronous context tells the simulation's code from real clients, servers and timers that run meanwhile.
  const context = new AsyncLocalStorage<boolean>();
  // One takeover serves all worlds.
  const giveBack = takeOver({ isInside: () => context.getStore() === true, exit: (run) => context.run(false, run) });
  try {
    await context.run(true, () => runSeeds(first, runs, body));
  } finally {
    giveBack();
    context.disable();
  }
}

async function runSeeds(first: number, runs: number, body: (world: World) => unknown): Promise<void> {
  for (let seed = first; seed < first + runs; seed++) {
    const course: Course = { seed, spared: new Set() };
    const failure = await withoutTraces(() => failureOf(course, body));
    if (failure === undefined) continue;
    // Repeats the run to get the trace of its error.
    const { world, error } = await shrunk((await failureOf(course, body)) ?? failure, body);
    throw new SimulationError(seed, world.story.toString(), error);
  }
}

/** Faults cause many errors, and their traces take a fifth of the time. */
async function withoutTraces<T>(run: () => Promise<T>): Promise<T> {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return await run();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

interface Failure {
  readonly world: SimulatedWorld;
  readonly error: unknown;
}

async function failureOf(course: Course, body: (world: World) => unknown): Promise<Failure | undefined> {
  const world = new SimulatedWorld(course);
  try {
    await world.play(body);
    return undefined;
  } catch (error) {
    return { world, error };
  }
}

/** Leaves out one fault after the other, the last ones first, as long as the run still fails. */
async function shrunk(failure: Failure, body: (world: World) => unknown): Promise<Failure> {
  let least = failure;
  for (const fault of [...failure.world.struck].toReversed()) {
    const { seed, spared } = least.world.course;
    const smaller = await failureOf({ seed, spared: new Set([...spared, fault]) }, body);
    if (smaller !== undefined) least = smaller;
  }
  return least;
}
