import type { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";

let world: SimulatedWorld | undefined;

/** The world that the tests of this file run in. */
export function thisWorld(): SimulatedWorld {
  if (world === undefined) throw new Error("these tests do not run in a simulation");
  return world;
}

export function isSimulated(): boolean {
  return world !== undefined;
}

export function beIn(entered: SimulatedWorld): void {
  world = entered;
}
