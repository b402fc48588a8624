import { afterAll, beforeAll } from "vitest";
import { SimulatedWorld } from "../../../packages/testing/src/simulation/world.ts";
import { eventually } from "../eventually.ts";
import { settings } from "./settings.ts";
import { beIn } from "./world.ts";

/**
 * The setup file that runs an ordinary suite in a simulation: each file gets its own world in virtual time, from its
 * first hook to its last.
 */
let leave: () => void;
let over: Promise<void>;

beforeAll(async () => {
  const left = new Promise<void>((resolve) => {
    leave = resolve;
  });
  const world = new SimulatedWorld({ seed: Number(process.env["SIMULATION_SEED"] ?? 1), skipped: new Set() });
  beIn(world);
  await new Promise<void>((entered, reject) => {
    over = world.play(async () => {
      // The servers that `inject("zookeeper")` refers to.
      const shared = world.ensemble(settings);
      await eventually(() => shared.members.every(({ isServing }) => isServing));
      entered();
      await left;
    });
    over.catch(reject);
  });
});

afterAll(async () => {
  leave();
  await over;
});
