import { inspect } from "node:util";
import { SimulationError, simulate } from "@quorate/testing/simulation";
import { loadScenarios } from "./scenarios.ts";

/** A number of runs of one scenario, with consecutive seeds. */
export interface Task {
  readonly title: string;
  readonly seed: number;
  readonly runs: number;
}

/** The violation, with its seed and timeline, if a run failed. */
export interface Result {
  readonly violation: string | undefined;
}

// Ctrl-C reaches the whole process group. The parent stops its workers after they have reported.
process.on("SIGINT", () => {});
/** A process warning, such as one about leaked listeners, also counts as a violation. */
let warning: Error | undefined;
process.on("warning", (one) => {
  warning ??= one;
});
const scenarios = await loadScenarios();

process.on("message", (task: Task) => void perform(task));

async function perform({ title, seed, runs }: Task): Promise<void> {
  const scenario = scenarios.find((one) => one.title === title);
  let violation: string | undefined;
  try {
    await simulate({ seed, runs }, (world) => scenario?.play(world));
    if (warning !== undefined)
      throw new Error(`a warning in one of ${runs} runs from seed ${seed} on`, { cause: warning });
  } catch (error) {
    violation = error instanceof SimulationError ? error.stack : inspect(error);
  }
  process.send?.({ violation } satisfies Result);
}
