import { execFile } from "node:child_process";
import { promisify } from "node:util";

declare global {
  /** Each project loads this module again; they share one build. */
  var packagesBuilt: Promise<unknown> | undefined;
}

/** Vitest's global setup: the tests run the command as it is published. Writes nothing where nothing has changed. */
export default async function setup(): Promise<void> {
  globalThis.packagesBuilt ??= promisify(execFile)("npm", ["run", "build"]);
  await globalThis.packagesBuilt;
}
