import type { Sample } from "../measure.ts";
import type { Host } from "./host.ts";

/** A JVM counts as warm while its JIT compilers are busy for at most this share of the time. */
export const warmJitShare = 0.05;

/** Curator's CPU time for each operation keeps falling for about this many operations. */
const clientOperations = 30_000;
const scenarioMs = 5000;
const maxScenarioMs = 40_000;

/** Warms up the code that all scenarios share. 40 callers on 20 locks do that much sooner than one wait queue. */
export async function warmUpClient(host: Host, servers: string, base: string, factor: number): Promise<void> {
  if (host.name !== "quorate" && host.name !== "curator") return;
  const count = Math.ceil(clientOperations * factor);
  await host.measure("cycles", servers, `${base}/warm-up-${host.name}`, [10, 20, 40, count, 0]);
}

/** Repeats a scenario's round for a fixed time, and then until a JVM has had two warm rounds in a row. */
export async function warmUpScenario(round: () => Promise<Sample>, factor: number): Promise<void> {
  const start = performance.now();
  let roundsToWarm = 0;
  do {
    const { jitShare = 0 } = await round();
    roundsToWarm = jitShare > warmJitShare ? 2 : roundsToWarm - 1;
  } while (performance.now() - start < (roundsToWarm > 0 ? maxScenarioMs : scenarioMs) * factor);
}
