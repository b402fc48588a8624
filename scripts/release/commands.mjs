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
 * Returns the names of this repository's packages that the registry has. Exits on any error other than "not found".
 *
 * @param {string} version a version or a dist-tag
 * @param {readonly string[]} registryFlags
 */
export function publishedPackages(version, registryFlags) {
  const flags = ["--workspace=packages", "--json", "--prefer-online", "--no-prefer-offline", ...registryFlags];
  const result = spawnSync("npm", ["view", `.@${version}`, "name", ...flags], { encoding: "utf8", shell });
  /** @type {{ error?: Record<string, { code?: string } | null> }} */
  const { error, ...names } = JSON.parse(result.stdout || "{}");
  // npm fails if any package is missing, and then reports an error for each of them.
  const areMissing = error !== undefined && Object.values(error).every((each) => each?.code === "E404");
  if (result.status !== 0 && !areMissing)
    exitOnProblems([`npm view failed: ${result.error?.message ?? result.stderr}`]);
  // npm 12 wraps each name in an array.
  return new Set(Object.values(names).flat());
}
