import type { TestProjectInlineConfiguration } from "vitest/config";

/**
 * - `quick`: `npm test`. Needs only Node.js and the minimal install.
 * - `cluster`: `npm run test:cluster`. Needs the full install and Docker.
 * - `extended`: the rest. May need Java, Python, a compiler, a browser, git and the npm registry.
 */
export const tiers = ["quick", "cluster", "extended"] as const;
export type Tier = (typeof tiers)[number];

/** The options of a project in vitest.config.ts, with its tier. */
export interface TieredProject extends NonNullable<TestProjectInlineConfiguration["test"]> {
  readonly name: string;
  readonly tier: Tier;
  /**
   * Files of the project that run in `extended` instead, because they are slow or need more than their project's tier
   * has.
   */
  readonly deferred?: readonly string[];
}

/** The modes in which vitest and knip load the configuration without `--mode`. */
const defaultModes = ["test", "development", "production"];

/**
 * Narrows the projects to the tiers that vitest's `--mode` names, such as `cluster,extended`. The default modes select
 * all tiers.
 */
export function selectTiers<Project extends TieredProject>(mode: string, projects: readonly Project[]): Project[] {
  const selected = defaultModes.includes(mode) ? tiers : mode.split(",").map(parseTier);
  return projects.flatMap((project): Project[] => {
    const { tier, deferred = [] } = project;
    const hasDeferred = selected.includes("extended");
    if (selected.includes(tier)) {
      const exclude = ["**/node_modules/**", ...(project.exclude ?? []), ...(hasDeferred ? [] : deferred)];
      return [{ ...project, exclude }];
    }
    return hasDeferred && deferred.length > 0 ? [{ ...project, include: [...deferred] }] : [];
  });
}

function parseTier(name: string): Tier {
  const tier = tiers.find((known) => known === name);
  if (tier === undefined) throw new Error(`--mode must list tiers (${tiers.join(", ")}), got "${name}"`);
  return tier;
}
