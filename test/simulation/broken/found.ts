import { SimulationError, simulate, type World } from "@quorate/testing/simulation";

/** @returns the error of the first failing run, or undefined if all runs pass */
export async function foundWithin(
  runs: number,
  body: (world: World) => unknown,
  seed = 1,
): Promise<SimulationError | undefined> {
  try {
    await simulate({ runs, seed }, body);
    return undefined;
  } catch (error) {
    if (error instanceof SimulationError) return error;
    throw error;
  }
}
