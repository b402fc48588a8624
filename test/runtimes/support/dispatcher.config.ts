import { join } from "node:path";
import { defineConfig } from "vitest/config";

const conditions = ["@quorate/source", "node", "import", "module", "default"];

/**
 * The configuration of a nested vitest run on another Node.js version: the dispatcher's tests, with the undici version
 * that the environment selects.
 */
export default defineConfig({
  root: join(import.meta.dirname, "../../.."),
  resolve: { conditions, alias: [{ find: /^undici$/, replacement: process.env["UNDICI"] ?? "undici" }] },
  ssr: { resolve: { conditions } },
  test: {
    include: ["test/integration/registry/undici/*.test.ts"],
    globalSetup: ["test/support/runner/shared-embedded.ts"],
    isolate: false,
    testTimeout: 60_000,
    hookTimeout: 120_000,
  },
});
