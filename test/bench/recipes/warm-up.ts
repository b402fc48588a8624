import { median, type Sample } from "../measure.ts";
import type { Host } from "./host.ts";

export type JitSample = Pick<Sample, "jitShare">;

/** A JVM counts as warm while its JIT compilers are busy for at most this share of the time. */
const warmJitShare = 0.05;

/** Curator's CPU time for each operation keeps falling for about this many operations. */
const clientOperations = 30_000;
const scenarioMs = 4000;
const maxExtraRoundsMs = 120_000;

/** Warms up the code that all scenarios share. 40 callers on 20 locks do that much sooner than one wait queue. */
export async function warmUpClient(host: Host, servers: string, base: string, factor: number): Promise<void> {
  if (host.name !== "quorate" && host.name !== "curator") return;
  const count = Math.ceil(clientOperations * factor);
  await host.measure("cycles", servers, `${base}/warm-up-${host.name}`, [10, 20, 40, count, 0]);
}

/** Repeats a scenario's round for a fixed time, and at least `minRounds` times. `factor` multiplies both. */
export async function warmUpScenario(round: () => Promise<unknown>, factor: number, minRounds = 0): Promise<void> {
  const end = performance.now() + scenarioMs * factor;
  let done = 0;
  do await round();
  while (++done < minRounds * factor || performance.now() < end);
}

/**
 * Runs the libraries in alternating rounds. A JVM compiles in bursts, so a quiet warm-up proves little: while a JVM is
 * not warm in the measured rounds themselves, a new round replaces the oldest, for a limited time.
 *
 * @returns the last `rounds` samples of each library
 */
export async function warmRounds<Result extends JitSample>(
  libraries: readonly (() => Promise<Result>)[],
  rounds: number,
  factor: number,
): Promise<Result[][]> {
  const samples: Result[][] = [];
  const addRound = async (): Promise<void> => {
    for (const [index, run] of libraries.entries()) {
      samples[index] = [...(samples[index] ?? []), await run()].slice(-rounds);
    }
  };
  for (let round = 0; round < rounds; round++) await addRound();
  const end = performance.now() + maxExtraRoundsMs * factor;
  while (samples.some((own) => jitShareOf(own) > warmJitShare) && performance.now() < end) await addRound();
  return samples;
}

/** The cell of a table's "JIT busy" column. It is empty for a library without a JVM. */
export function formatJitShare(samples: readonly JitSample[]): string {
  if (samples[0]?.jitShare === undefined) return "";
  const share = jitShareOf(samples);
  return `${(100 * share).toFixed(0)}%${share > warmJitShare ? ", not warm" : ""}`;
}

export function jitShareOf(samples: readonly JitSample[]): number {
  return median(samples.map(({ jitShare = 0 }) => jitShare));
}
