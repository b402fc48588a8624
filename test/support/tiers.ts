import type { TestProjectInlineConfiguration } from "vitest/config";

/**
 * - `quick`: `npm test`. Needs only Node.js and the minimal install, and takes less than 3 minutes on two cores.
 * - `cluster`: `npm run test:cluster`. Needs the full install and Docker.
 * - `extended`: the rest. May need Java, Python, a compiler, a browser, git and the npm registry.
 */
export const tiers = ["quick", "cluster", "extended"] as const;
export type Tier = (typeof tiers)[number];

interface Assignment {
  readonly tier: Tier;
  /**
   * Files of the project that run in `extended` instead, because they are slow or need more than their project's tier
   * has.
   */
  readonly deferred?: readonly string[];
}

/** The tier of each project of vitest.config.ts. */
const assignments: Readonly<Record<string, Assignment>> = {
  unit: {
    tier: "quick",
    deferred: [
      // Slow.
      "examples/box-office/test/box-office.embedded.test.ts",
      "packages/config/test/limits/bad-writes.test.ts",
      "packages/testing/test/embedded/vitest-fixture.test.ts",
      // Needs pino, winston, Fastify and NestJS.
      "test/docs/loggers.test.ts",
      // Needs promtool.
      "packages/otel/test/alerts.test.ts",
      // Need openssl and git.
      "packages/quorate/test/cli/text.test.ts",
      "test/docs/documents.test.ts",
      "test/tooling/summary.test.ts",
    ],
  },
  embedded: {
    tier: "quick",
    deferred: [
      // Slow.
      "test/embedded/lock-long-queues.test.ts",
      "test/released/exports.test.ts",
      // Needs undici and the inspector.
      "test/embedded/cancellation/cancellation.test.ts",
      // Needs NestJS.
      "test/embedded/stops.test.ts",
      // Need the native driver.
      "test/embedded/{ephemeral-limit,lease-options,no-resumption}.test.ts",
    ],
  },
  simulated: { tier: "quick" },
  "sweep-quick": { tier: "quick" },
  sweep: { tier: "cluster" },
  // Needs docker-compose.
  integration: { tier: "cluster", deferred: ["test/examples/compose-services.test.ts"] },
  // Need Java and other releases of ZooKeeper.
  faults: { tier: "cluster", deferred: ["test/faults/{follow-ensemble,throttling,upgrade}.test.ts"] },
  chaos: { tier: "extended" },
  command: { tier: "extended" },
  conformance: { tier: "extended" },
  docs: { tier: "extended" },
  "embedded-3.8": { tier: "extended" },
  "embedded-keeper": { tier: "extended" },
  interop: { tier: "extended" },
  native: { tier: "extended" },
  nestjs: { tier: "extended" },
  packaging: { tier: "extended" },
  processes: { tier: "extended" },
  runtimes: { tier: "extended" },
  "simulated-3.5": { tier: "extended" },
  simulation: { tier: "extended" },
  "zookeeper-3.4": { tier: "extended" },
  "zookeeper-3.9": { tier: "extended" },
};

/** The modes in which vitest and knip load the configuration without `--mode`. */
const defaultModes = ["test", "development", "production"];

/**
 * Narrows the projects to the tiers that vitest's `--mode` names, such as `cluster,extended`. The default modes select
 * all tiers.
 */
export function selectTiers(
  mode: string,
  projects: readonly TestProjectInlineConfiguration[],
): TestProjectInlineConfiguration[] {
  const selected = defaultModes.includes(mode) ? tiers : mode.split(",").map(parseTier);
  return projects.flatMap((project): TestProjectInlineConfiguration[] => {
    const { test = {} } = project;
    const { tier, deferred = [] } = assignmentOf(test.name);
    const hasDeferred = selected.includes("extended");
    if (selected.includes(tier)) {
      const exclude = ["**/node_modules/**", ...(test.exclude ?? []), ...(hasDeferred ? [] : deferred)];
      return [{ ...project, test: { ...test, exclude } }];
    }
    return hasDeferred && deferred.length > 0 ? [{ ...project, test: { ...test, include: [...deferred] } }] : [];
  });
}

function parseTier(name: string): Tier {
  const tier = tiers.find((known) => known === name);
  if (tier === undefined) throw new Error(`--mode must list tiers (${tiers.join(", ")}), got "${name}"`);
  return tier;
}

function assignmentOf(project: unknown): Assignment {
  const assignment = typeof project === "string" ? assignments[project] : undefined;
  if (assignment === undefined) throw new Error(`project ${String(project)} must have a tier in test/support/tiers.ts`);
  return assignment;
}
