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

/** A number of runs from seed 1, or from the seed whose runs draw each of the scenario's variants. */
type UsualRuns = number | { readonly runs: number; readonly seed: number };

/**
 * Declares a scenario. Under vitest it is a test with `usualRuns` runs; otherwise it is registered for
 * `npm run simulate`.
 */
export function scenario(title: string, usualRuns: UsualRuns, play: Scenario["play"]): void {
  scenarios.push({ title, play });
  const options = typeof usualRuns === "number" ? runs(usualRuns) : runs(usualRuns.runs, usualRuns.seed);
  vitest?.test(title, () => simulate(options, play));
}
