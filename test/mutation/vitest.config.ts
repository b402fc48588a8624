import { resolve } from "node:path";
import { defineConfig } from "vitest/config";

/** The tests that Stryker runs. It starts a worker for each mutant, so they must load quickly and use virtual time. */
export default defineConfig({
  resolve: {
    // Stryker mutates a copy of the repository, but the links in node_modules lead to the original.
    alias: [
      { find: /^@quorate\/([^/]+)$/, replacement: resolve("packages/$1/src/index.ts") },
      { find: /^@quorate\/([^/]+)\/(.+)$/, replacement: resolve("packages/$1/src/$2") },
    ],
  },
  test: {
    include: [
      "packages/core/test/{cache,recipe,session}/**/*.test.ts",
      "packages/core/test/{async/timer-queue,time/session-deadline}.test.ts",
      "packages/lock/test/run-timeout.test.ts",
    ],
    setupFiles: ["test/support/quiet-logger.ts"],
    isolate: false,
    // In real time. Many mutants leave a promise unsettled, and each of them costs this long.
    testTimeout: 1_000,
    hookTimeout: 1_000,
  },
});
