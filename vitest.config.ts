import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig, type Plugin, type TestProjectInlineConfiguration } from "vitest/config";
import { isNativeExpected } from "./test/support/by-driver/expected.ts";
import { durationReporter } from "./test/support/duration-reporter.ts";
import { homeOfRelease, type Release } from "./test/support/releases.ts";
import { SlowFirstSequencer } from "./test/support/sequencer.ts";
import { selectTiers } from "./test/support/tiers.ts";

/** Tests run from the sources: the packages' `@quorate/source` export condition points there. */
const conditions = ["@quorate/source", "node", "import", "default"];
/**
 * Restricts vitest's module cache to workers. In the main process it returns bytes instead of strings, so an error in a
 * global setup would abort the run.
 */
const cacheForWorkers: Plugin = {
  name: "quorate:cache-for-workers",
  configureVitest({ experimental_defineCacheKeyGenerator: define }) {
    define(({ environment }) => (environment.name === "__vitest__" ? false : undefined));
  },
};
const shared = {
  plugins: [cacheForWorkers],
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  // Global setups run in this environment. Without the conditions they would import the last build.
  environments: { __vitest__: { resolve: { conditions } } },
};
/** Test files share processes and loaded modules, because loading them for each file takes longer than most tests. */
const together = { isolate: false };

// The projects run in three groups, one after another. Each worker loads and compiles the sources again, so a group has
// only as many workers as keep the cores busy. The first group has the projects that compute most of the time.

/** For projects that wait for a shared server or for child processes. */
const waiting = { sequence: { groupOrder: 1 }, maxWorkers: availableParallelism() + 3 };
/** For projects whose files start their own ensembles. A server without CPU time misses its heartbeats. */
const ownEnsembles = { ...waiting, sequence: { groupOrder: 2 } };

/** The default poll timeout of one second is too short on a busy machine. This one only catches hangs. */
function withPatientPolling(project: TestProjectInlineConfiguration): TestProjectInlineConfiguration {
  return { ...project, test: { ...project.test, expect: { poll: { timeout: 45_000 } } } };
}

function withQuietLogger(project: TestProjectInlineConfiguration): TestProjectInlineConfiguration {
  const setupFiles = ["test/support/quiet-logger.ts", project.test?.setupFiles ?? []].flat();
  return { ...project, test: { ...project.test, setupFiles } };
}

/**
 * Runs suites with the native driver. Tests that need a missing capability are skipped. The driver has no TLS or SASL.
 */
const byNative: TestProjectInlineConfiguration = {
  ...shared,
  resolve: {
    conditions,
    alias: [
      {
        find: /^@quorate\/core$/,
        replacement: join(import.meta.dirname, "test/support/by-driver/core-by-native.ts"),
      },
    ],
  },
  test: {
    ...together,
    ...ownEnsembles,
    name: "native",
    include: [
      // Every driver feature, and each recipe once.
      "test/integration/{auth,caches,chroot,errors,limits,operations,session,transactions,watches}*.test.ts",
      "test/integration/{config,leader,liveness,lock,registry-register,sync-barrier,sync-counter,sync-value}.test.ts",
      "test/faults/{close,connect,dns,expiry,failover,replies,session-deadline}.test.ts",
      "test/native/**/*.test.ts",
    ],
    globalSetup: ["test/support/shared-ensemble.ts"],
    runner: "./test/support/by-driver/capability-runner.ts",
    provide: { driver: "native" },
    testTimeout: 300_000,
    hookTimeout: 120_000,
  },
};

/**
 * Runs integration suites on another ZooKeeper release, as local processes. Returns no project if that release is not
 * installed.
 */
function onRelease(release: Release, include: readonly string[]): readonly TestProjectInlineConfiguration[] {
  const home = homeOfRelease(release);
  if (home === undefined) return [];
  return [
    {
      ...shared,
      test: {
        ...together,
        ...waiting,
        name: `zookeeper-${release}`,
        include: [...include],
        env: { QUORATE_ENSEMBLE: "process", ZOOKEEPER_HOME: home },
        runner: "./test/support/by-driver/capability-runner.ts",
        globalSetup: ["test/support/shared-ensemble.ts"],
        testTimeout: 180_000,
        hookTimeout: 120_000,
      },
    },
  ];
}

/** The fault tests of clients and recipes, which run on simulated servers. */
const inVirtualTime = [
  "test/faults/{config,expiry,leader,leader-liveness-reaped,liveness,lock-losses,registry,replies}.test.ts",
  "test/faults/sync-{barrier,double-barrier,queue,values}.test.ts",
  "test/faults/{failover,session-deadline,sync-cut-off}.test.ts",
  "test/integration/{lock-held-by,lock-reaping}.test.ts",
];

const sharedMembers = ["zk1:2181", "zk2:2181", "zk3:2181"];

function simulated(name: string, release?: string): TestProjectInlineConfiguration {
  return {
    ...shared,
    test: {
      ...together,
      name,
      include: inVirtualTime,
      setupFiles: ["test/support/simulated/enter.ts"],
      runner: "./test/support/by-driver/capability-runner.ts",
      provide: {
        servers: "simulated",
        zookeeper: { connectString: sharedMembers.join(), members: sharedMembers },
        ...(release !== undefined && { release }),
      },
      // These timeouts are in real time, and only catch hangs.
      testTimeout: 240_000,
      hookTimeout: 60_000,
    },
  };
}

/** Every recipe with a fault at every request, on the embedded server in virtual time. */
function sweep(name: string, include: string, env: Record<string, string> = {}): TestProjectInlineConfiguration {
  // The timeout is in real time, and only catches hangs.
  return { ...shared, test: { ...together, name, include: [include], env, testTimeout: 300_000 } };
}

/** Each project has a tier in test/support/tiers.ts. */
const projects: readonly TestProjectInlineConfiguration[] = [
  {
    ...shared,
    test: {
      ...together,
      name: "unit",
      include: [
        "packages/*/test/**/*.test.ts",
        "test/{docs,tooling}/*.test.ts",
        "test/chaos/*/**/*.test.ts",
        "examples/*/test/**/*.embedded.test.ts",
      ],
      // Generous enough for a busy machine; it only catches hangs.
      testTimeout: 180_000,
      hookTimeout: 60_000,
    },
  },
  {
    ...shared,
    test: {
      ...together,
      // Thousands of runs in virtual time: no servers.
      name: "simulation",
      include: ["test/simulation/**/*.test.ts"],
      // Only catches hangs: the slowest test takes a tenth of this on a busy machine.
      testTimeout: 900_000,
    },
  },
  sweep("sweep", "test/sweep/sweep.test.ts"),
  sweep("sweep-quick", "test/sweep/*.test.ts", { SWEEP: "quick" }),
  simulated("simulated"),
  // These servers have only one-shot watches.
  simulated("simulated-3.5", "3.5.10"),
  {
    ...shared,
    test: {
      ...together,
      ...waiting,
      name: "integration",
      include: ["test/{integration,examples,permissions}/**/*.test.ts"],
      exclude: inVirtualTime,
      globalSetup: ["test/support/shared-ensemble.ts"],
      // One example loads a database, which takes a minute on a busy machine.
      testTimeout: 240_000,
      hookTimeout: 120_000,
    },
  },
  ...onRelease("3.9", [
    "test/integration/{auth,errors,limits,operations,operations-extended,sasl,session,tls,transactions,watches-*}.test.ts",
    "test/integration/{config,leader,liveness,lock,lock-reaping,registry-register,sync-queue}.test.ts",
    "test/permissions/**/*.test.ts",
  ]),
  ...onRelease("3.4", ["test/integration/{config,leader,liveness,lock,operations,registry-register}.test.ts"]),
  ...(isNativeExpected ? [byNative] : []),
  {
    ...shared,
    test: {
      ...together,
      name: "embedded",
      include: [
        "test/integration/{config,leader,liveness,lock,registry-availability,registry-discover,registry-register,sync-queue}.test.ts",
        "test/integration/lock-{hand-offs,multi,mutex-options,read-write,semaphore}.test.ts",
        "test/{embedded,permissions,released}/**/*.test.ts",
      ],
      globalSetup: ["test/support/shared-embedded.ts"],
      testTimeout: 180_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      ...together,
      // Servers up to 3.8.3 respond differently to missing permissions. Patched builds, such as Debian's, also withhold
      // watch events.
      name: "embedded-3.8",
      include: ["test/permissions/**/*.test.ts"],
      env: { EMBEDDED_VERSION: "3.8.0+CVE-2024-23944" },
      globalSetup: ["test/support/shared-embedded.ts"],
      testTimeout: 180_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      ...together,
      // The recipes on the embedded server's model of ClickHouse Keeper.
      ...waiting,
      name: "embedded-keeper",
      include: [
        "test/integration/{config,leader,liveness,lock,registry-discover,registry-register,schedule,shards,sync-queue}.test.ts",
        "test/integration/{lock-multi,lock-read-write,lock-semaphore,sync-barrier,sync-counter,sync-ids,sync-value}.test.ts",
      ],
      env: { EMBEDDED_KEEPER: "true" },
      runner: "./test/support/by-driver/capability-runner.ts",
      globalSetup: ["test/support/shared-embedded.ts"],
      testTimeout: 180_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      ...together,
      ...waiting,
      name: "command",
      include: ["test/command/**/*.test.ts"],
      globalSetup: ["test/command/support/build.ts", "test/support/shared-ensemble.ts"],
      // A test starts up to ten processes, each of which takes seconds on a busy machine.
      testTimeout: 240_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      ...waiting,
      name: "docs",
      include: ["test/docs/running/*.test.ts"],
      globalSetup: ["test/command/support/build.ts"],
      testTimeout: 300_000,
      hookTimeout: 60_000,
    },
  },
  {
    ...shared,
    test: {
      ...together,
      ...waiting,
      name: "conformance",
      include: ["test/conformance/**/*.test.ts"],
      runner: "./test/support/by-driver/capability-runner.ts",
      globalSetup: ["test/conformance/support/real-cluster.ts"],
      testTimeout: 180_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      ...together,
      ...waiting,
      name: "interop",
      include: ["test/interop/**/*.test.ts"],
      globalSetup: ["test/support/shared-ensemble.ts", "test/interop/support/missing-peers.ts"],
      testTimeout: 180_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      ...together,
      ...ownEnsembles,
      name: "faults",
      include: ["test/faults/**/*.test.ts", "examples/*/test/**/*.ensemble.test.ts"],
      exclude: inVirtualTime,
      globalSetup: ["test/support/class-sharing.ts"],
      testTimeout: 300_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      name: "packaging",
      include: ["test/packaging/**/*.test.ts"],
      globalSetup: ["test/packaging/tarballs.ts", "test/runtimes/support/downloads.ts"],
      // These tests run npm, compilers and bundlers, which are slow on a busy machine.
      testTimeout: 600_000,
      hookTimeout: 600_000,
    },
  },
  {
    ...shared,
    test: {
      name: "runtimes",
      include: ["test/runtimes/**/*.test.ts"],
      globalSetup: ["test/command/support/build.ts", "test/runtimes/support/downloads.ts"],
      // Each test starts other runtimes, which is slow on a busy machine.
      testTimeout: 300_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      name: "nestjs",
      include: ["test/nestjs/*.test.ts"],
      globalSetup: ["test/command/support/build.ts"],
      testTimeout: 300_000,
      hookTimeout: 300_000,
    },
  },
  {
    ...shared,
    test: {
      ...ownEnsembles,
      name: "processes",
      include: ["test/processes/**/*.test.ts"],
      globalSetup: ["test/command/support/build.ts"],
      testTimeout: 300_000,
      hookTimeout: 120_000,
    },
  },
  {
    ...shared,
    test: {
      ...ownEnsembles,
      name: "chaos",
      include: ["test/chaos/*.test.ts"],
      testTimeout: 900_000,
      hookTimeout: 120_000,
    },
  },
];

export default defineConfig(({ mode }) => ({
  test: {
    maxWorkers: availableParallelism() + 1,
    sequence: { sequencer: SlowFirstSequencer },
    // The projects share most of the sources: each is compiled once, and again when it has changed.
    experimental: { fsModuleCache: true },
    reporters: process.env["CI"] ? ["default", "json", durationReporter] : ["default"],
    outputFile: { json: "test-results/vitest.json" },
    projects: selectTiers(mode, projects.map(withPatientPolling).map(withQuietLogger)),
  },
}));
