import { EnsembleError } from "../../errors.ts";
import { findVersionProblem } from "../../peer-version.ts";

/**
 * Testcontainers is larger than all of Quorate, so it is an optional peer. Its later versions do not load on Node.js
 * 20.
 */
const advice = "npm install testcontainers@latest (on Node.js 20: npm install --save-exact testcontainers@12.0.1)";

/** Why Testcontainers cannot be used, and how to fix that. */
export interface DockerPackageProblem {
  readonly cause: string;
  readonly advice: string;
  readonly isInstalled: boolean;
  readonly error: unknown;
}

/** Loads a module that imports Testcontainers. */
export async function tryDockerPackage<T>(
  load: () => Promise<T>,
): Promise<{ readonly module: T } | { readonly problem: DockerPackageProblem }> {
  const cause = findVersionProblem("testcontainers", "12.0.1");
  if (cause !== undefined) return { problem: { cause, advice, isInstalled: true, error: undefined } };
  try {
    return { module: await load() };
  } catch (error) {
    const isInstalled = !isMissing(error);
    const state = isInstalled ? `failed to load on Node.js ${process.versions.node}` : "is not installed";
    return { problem: { cause: `the npm package testcontainers ${state}`, advice, isInstalled, error } };
  }
}

/** Loads a module that imports Testcontainers. @throws EnsembleError that says what to install */
export async function withDockerPackage<T>(load: () => Promise<T>): Promise<T> {
  const loaded = await tryDockerPackage(load);
  if ("module" in loaded) return loaded.module;
  throw new EnsembleError(`${loaded.problem.cause}: ${advice}`, { cause: loaded.problem.error });
}

/** `import()` and `require()` report a missing package with different codes. */
function isMissing(error: unknown): boolean {
  const { code, message } = error as NodeJS.ErrnoException;
  return (code === "ERR_MODULE_NOT_FOUND" || code === "MODULE_NOT_FOUND") && message.includes("'testcontainers'");
}
