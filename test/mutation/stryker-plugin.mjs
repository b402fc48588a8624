// Stryker's runner for vitest, with reused threads and confirmed failures.
import { strykerPlugins as vitestPlugins } from "@stryker-mutator/vitest-runner";
import { ReusedWorker } from "./reused-worker.mjs";
import { testMutant } from "./test-mutant.mjs";

export { strykerValidationSchema } from "@stryker-mutator/vitest-runner";

const [vitestPlugin] = vitestPlugins;

/** A static mutant has no covering tests. It gets all files with this word in their path. */
function testPathOf(sourceFile) {
  const [, name, folder] = /(\w+)[\\/]src[\\/](?!.*packages)(\w*)/.exec(sourceFile);
  if (name === "document") return "config";
  return folder === "shutdown" ? folder : name;
}

function createRunner(injector) {
  const runner = vitestPlugin.factory(injector);
  /** The worker of each of vitest's projects. */
  const workers = new Map();

  function createPoolWorker(options) {
    if (!workers.has(options.project)) workers.set(options.project, new ReusedWorker(options));
    return workers.get(options.project);
  }

  async function restart() {
    for (const worker of workers.values()) await worker.discardThread();
  }

  async function run(mutant, testFilter, { isMutated, timeoutMs }) {
    for (const { config } of runner.ctx.projects)
      Object.assign(config, { testTimeout: timeoutMs, hookTimeout: timeoutMs });
    // A static mutant takes effect while its module loads.
    const needsOwnThread = isMutated && mutant.mutantActivation === "static";
    if (needsOwnThread) await restart();
    const result = await runner
      .mutantRun({ ...mutant, testFilter, ...(!isMutated && { activeMutant: { id: "none" } }) })
      // The runner fails to format an unhandled error of a test.
      .catch((error) => ({ status: "error", errorMessage: String(error) }));
    const isInEndlessLoop = [...workers.values()].some((worker) => worker.isInEndlessLoop);
    if (needsOwnThread || isInEndlessLoop) await restart();
    return isInEndlessLoop ? { status: "timeout" } : result;
  }

  return {
    capabilities: () => runner.capabilities(),
    async init() {
      await runner.init();
      const poolRunner = { name: "reused", createPoolWorker };
      for (const { config } of runner.ctx.projects) Object.assign(config, { pool: poolRunner.name, poolRunner });
    },
    dryRun: (options) => runner.dryRun(options),
    mutantRun(mutant) {
      const tests = mutant.testFilter ?? [`${testPathOf(mutant.sandboxFileName)}#`];
      return testMutant({ run: (...args) => run(mutant, ...args), restart }, tests);
    },
    dispose: () => restart().then(() => runner.dispose()),
  };
}
createRunner.inject = vitestPlugin.factory.inject;

export const strykerPlugins = [{ ...vitestPlugin, factory: createRunner }];
