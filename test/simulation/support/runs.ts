/**
 * The number of runs and the first seed. For a longer search, `SIMULATION_SEED=1001 SIMULATION_RUNS=10` runs ten times
 * as many, starting at that seed.
 */
export function runs(usual: number, usualSeed = 1): { readonly runs: number; readonly seed: number } {
  const { SIMULATION_RUNS: times = 1, SIMULATION_SEED: seed = usualSeed } = process.env;
  return { runs: Math.ceil(usual * Number(times)), seed: Number(seed) };
}
