import type { Host } from "./host.ts";

/** A JVM counts as warm while its JIT compilers are busy for at most this share of the time. */
export const warmJitShare = 0.05;

/** Curator's CPU time for each operation keeps falling for about this many operations. */
const clientOperations = 30_000;
const scenarioMs = 5000;

/** Warms up the code that all scenarios share. 40 callers on 20 locks do that much sooner than one wait queue. */
export async function warmUpClient(host: Host, servers: string, base: string, factor: number): Promise<void> {
  if (host.name !== "quorate" && host.name !== "curator") return;
  const count = Math.ceil(clientOperations * factor);
  await host.measure("cycles", servers, `${base}/warm-up-${host.name}`, [10, 20, 40, count, 0]);
}

/** Repeats a scenario's round for a fixed time, and at least once. */
export async function warmUpScenario(round: () => Promise<unknown>, factor: number): Promise<void> {
  const end = performance.now() + scenarioMs * factor;
  do await round();
  while (performance.now() < end);
}
