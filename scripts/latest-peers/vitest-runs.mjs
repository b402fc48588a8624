// @ts-check
/**
 * The tests that run against the latest peers. None needs a real server. Those of `packaging` and `runtimes` are
 * omitted, because they install their own pinned versions.
 */
export const vitestRuns = [
  {
    options: ["--project=nestjs", "--project=unit", "--project=embedded", "--project=docs"],
    paths: [
      "packages/nestjs/test",
      "packages/otel/test",
      "packages/registry/test/undici",
      "test/docs/running/frameworks.test.ts",
      "test/docs/running/stop-timeouts.test.ts",
      "test/embedded/loggers.extended.test.ts",
      "test/embedded/memory.extended.test.ts",
      "test/embedded/registry/axios.extended.test.ts",
      "test/embedded/registry/traffic.extended.test.ts",
      "test/embedded/stopping-holders.extended.test.ts",
      "test/nestjs",
    ],
  },
  {
    options: ["--config=test/runtimes/support/dispatcher.config.ts"],
    paths: ["test/integration/registry/undici"],
  },
];
