import type { TestProjectInlineConfiguration } from "vitest/config";

/**
 * - `quick`: `npm test`. Needs only Node.js and the minimal install.
 * - `cluster`: `npm run test:cluster`. Needs the full install and Docker.
 * - `extended`: the rest. May need Java, Python, a compiler, a browser, git and the npm registry.
 *
 * A file runs in the tier of its project. If it is slow, or needs more than that tier has, the suffix
 * `.extended.test.ts` moves it to `extended`. A tag cannot do that: some files do not load in the minimal install.
 */
export const tiers = ["quick", "cluster", "extended"] as const;
export type Tier = (typeof tiers)[number];

/** The options of a project in vitest.config.ts, with its tier. */
export interface TieredProject extends NonNullable<TestProjectInlineConfiguration["test"]> {
  readonly name: string;
  readonly tier: Tier;
  /** Each pattern ends in `.test.ts`. */
  readonly include: string[];
}

/** The modes in which vitest and knip load the configuration without `--mode`. */
const defaultModes = ["test", "development", "production"];

/**
 * Narrows the projects to the tiers that vitest's `--mode` names, such as `cluster,extended`. The default modes select
 * all tiers.
 */
export function selectTiers<Project extends TieredProject>(mode: string, projects: readonly Project[]): Project[] {
  const selected = defaultModes.includes(mode) ? tiers : mode.split(",").map(parseTier);
  const hasExtended = selected.includes("extended");
  return projects.flatMap((project): Project[] => {
    const exclude = ["**/node_modules/**", ...withExtended(project.exclude ?? [])];
    if (!hasExtended) exclude.push("**/*.extended.test.ts");
    if (selected.includes(project.tier)) return [{ ...project, include: withExtended(project.include), exclude }];
    return hasExtended ? [{ ...project, include: project.include.map(toExtended), exclude }] : [];
  });
}

/** Makes patterns match their files with or without the suffix `.extended.test.ts`. */
export function withExtended(patterns: readonly string[]): string[] {
  return [...patterns, ...patterns.map(toExtended)];
}

function toExtended(pattern: string): string {
  return pattern.replace(/(\.extended)?\.test\.ts$/, ".extended.test.ts");
}

function parseTier(name: string): Tier {
  const tier = tiers.find((known) => known === name);
  if (tier === undefined) throw new Error(`--mode must list tiers (${tiers.join(", ")}), got "${name}"`);
  return tier;
}
