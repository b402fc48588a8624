import { simulate, type World } from "@quorate/testing/simulation";
import { runs } from "./runs.ts";

/** A check of a recipe's guarantees in one world with random faults. */
export interface Scenario {
  readonly title: string;
  readonly play: (world: World) => Promise<void>;
}

/** The scenarios of all loaded files. */
export const scenarios: Scenario[] = [];

const vitest = process.env["VITEST"] === undefined ? undefined : await import("vitest");

/**
 * Declares a scenario. Under vitest it is a test with `usualRuns` runs; otherwise it is registered for
 * `npm run simulate`.
 */
export function scenario(title: string, usualRuns: number, play: Scenario["play"]): void {
  scenarios.push({ title, play });
  vitest?.test(title, () => simulate(runs(usualRuns), play));
}
