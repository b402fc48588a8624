// @ts-check
/** Runs npm for the release scripts, and ends them on a failure. */
import { spawnSync } from "node:child_process";

// On Windows npm is a script.
const shell = process.platform === "win32";

/** Prints the problems and exits with status 1, unless there are none. @param {readonly string[]} problems */
export function exitOnProblems(problems) {
  if (problems.length === 0) return;
  console.error(problems.join("\n"));
  process.exit(1);
}

/** Runs npm on this terminal, so that it can prompt for a second factor. Exits if npm fails. @param {string[]} args */
export function npm(...args) {
  const { status, error } = spawnSync("npm", args, { stdio: "inherit", shell });
  if (status !== 0) exitOnProblems([`npm ${args[0]} failed: ${error?.message ?? `status ${status}`}`]);
}

/**
 * Returns whether the registry has the package or version. Exits on any error other than "not found".
 *
 * @param {string} spec `name` or `name@version`
 * @param {readonly string[]} registryFlags
 */
export function isPublished(spec, registryFlags) {
  const args = ["view", spec, "version", "--prefer-online", "--no-prefer-offline", ...registryFlags];
  const { status, stdout, stderr, error } = spawnSync("npm", args, { encoding: "utf8", shell });
  if (status === 0) return stdout.trim() !== "";
  if (error !== undefined || !/\bE404\b/.test(stderr)) {
    exitOnProblems([`npm view ${spec} failed: ${error?.message ?? stderr}`]);
  }
  return false;
}
