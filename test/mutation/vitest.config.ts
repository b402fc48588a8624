import { existsSync, readdirSync } from "node:fs";
import { dirname, relative, resolve } from "node:path";
import { build } from "rolldown";
import { defineConfig, type Plugin } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Stryker mutates a copy of the repository, but the links in node_modules lead to the original. */
function sourceOf(id: string): string | undefined {
  const [, name, entry = "index"] = /^@quorate\/([^/]+)(?:\/(.+))?$/.exec(id) ?? [];
  return name && [".ts", "/index.ts"].map((end) => resolve(`packages/${name}/src/${entry}${end}`)).find(existsSync);
}

/** Bundles the sources into one module, which a new worker loads faster than hundreds of files. */
async function bundledSources(): Promise<Plugin> {
  const dir = resolve(`test-results/mutation/bundle-${process.pid}`);
  const files = ["protocol", "core", "leader", "liveness", "lock"]
    .map((name) => `packages/${name}/src`)
    .flatMap((root) => readdirSync(root, { recursive: true, encoding: "utf8" }).map((file) => resolve(root, file)))
    .filter((file) => file.endsWith(".ts"));
  await build({
    input: Object.fromEntries(files.map((file) => [relative(".", file), file])),
    platform: "node",
    transform: { target: "node20.19" },
    plugins: [{ name: "sources", resolveId: sourceOf }],
    output: { dir, comments: false, codeSplitting: { groups: [{ name: "sources" }] } },
  });
  return {
    name: "bundled-sources",
    enforce: "pre",
    resolveId(id, importer = "") {
      const file = sourceOf(id) ?? resolve(dirname(importer), id);
      return files.includes(file) ? resolve(dir, `${relative(".", file)}.js`) : undefined;
    },
  };
}

/** A mutant's run ends at the first failure, and neighbouring mutants tend to fail the same file. */
class LastFailedFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return files.toSorted((a, b) => (failedAt.get(b.moduleId) ?? 0) - (failedAt.get(a.moduleId) ?? 0));
  }
}
const failedAt = new Map<string, number>();

/** The tests that Stryker runs. It starts a worker for each mutant, so they must load quickly and use virtual time. */
export default defineConfig({
  plugins: [bundledSources()],
  test: {
    include: [
      "packages/core/test/{cache,recipe,session}/**/*.test.ts",
      "packages/core/test/{async/timer-queue,time/session-deadline}.test.ts",
      "packages/{leader,liveness,lock}/test/**/*.test.ts",
    ],
    server: { deps: { external: [/\/bundle-\d+\//] } },
    sequence: { sequencer: LastFailedFirst },
    reporters: [{ onTestModuleEnd: (file) => void (file.ok() || failedAt.set(file.moduleId, performance.now())) }],
    setupFiles: ["test/support/quiet-logger.ts"],
    isolate: false,
    // In real time. Many mutants leave a promise unsettled, and each of them costs this long.
    testTimeout: 1_000,
    hookTimeout: 1_000,
  },
});
