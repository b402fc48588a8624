import { readdir } from "node:fs/promises";
import { type Scenario, scenarios } from "../support/scenario.ts";

/** Loads the scenarios of all recipes, in the same order in every process. */
export async function loadScenarios(): Promise<readonly Scenario[]> {
  const directory = new URL("../recipes/", import.meta.url);
  for (const file of (await readdir(directory)).sort()) await import(new URL(file, directory).href);
  return scenarios;
}
