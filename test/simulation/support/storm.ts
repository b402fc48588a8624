import type { World } from "@quorate/testing/simulation";

/** When all faults are over, milliseconds of the world. docs/testing/simulation.md tells how often shorter runs find planted faults. */
export const calmMs: number = Number(process.env["SIMULATION_STORM_MS"] ?? 12_000);

/** Some six faults, each of which may outlast a session. */
export const storm: { readonly every: number; readonly until: number } = { every: calmMs / 6, until: calmMs };

/** Lets the faults happen, and resolves when they are over. */
export function throughStorm(world: World): Promise<void> {
  world.faults(storm);
  return world.run(calmMs);
}

/** Far longer than anything takes that is not stuck. */
const patienceMs = 60_000;

/** Waits until `check` throws no more. After a minute of the world it rejects with what is still thrown. */
export async function eventually(world: World, check: () => Promise<void> | void): Promise<void> {
  for (const latest = world.now + patienceMs; ; await world.run("200ms")) {
    try {
      return await check();
    } catch (error) {
      if (world.now >= latest) throw error;
    }
  }
}
