import { execFile } from "node:child_process";
import { promisify } from "node:util";

declare global {
  /** Each Vitest project loads this module separately, so the shared build is stored globally. */
  var packagesBuilt: Promise<unknown> | undefined;
}

/**
 * Vitest global setup: builds the command, so that the tests run it as published. Unchanged files are not rewritten.
 */
export default async function setup(): Promise<void> {
  globalThis.packagesBuilt ??= promisify(execFile)("npm", ["run", "build"]);
  await globalThis.packagesBuilt;
}
