// @ts-check
/**
 * Runs the tests of the NestJS, undici and OpenTelemetry integrations against the `latest` release of each peer.
 *
 * It installs them in a temporary copy of the checkout. The copy has no pinned peer that a test, a child process or
 * Jest could load instead, and the checkout does not change.
 */
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { EnvironmentError, log, run } from "./environment/shell.mjs";
import { findVersionProblems, peersOf, withLatest, withoutPeers } from "./latest-peers/peers.mjs";
import { vitestRuns } from "./latest-peers/vitest-runs.mjs";

/** @typedef {import("./latest-peers/peers.mjs").Versions} Versions */

const root = fileURLToPath(new URL("..", import.meta.url));
const copy = mkdtempSync(join(tmpdir(), "quorate-latest-peers-"));
const loadedPeersFile = join(copy, "loaded-peers.log");
/** npm and the tests' child processes must use this Node.js. */
const env = { ...process.env, PATH: [dirname(process.execPath), process.env["PATH"]].join(delimiter) };

/** @param {string} path */
function readJson(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}

/**
 * @param {string} path
 * @param {object} value
 */
function writeJson(path, value) {
  writeFileSync(path, JSON.stringify(value, undefined, 2));
}

/**
 * Resolves with the stdout of a program that runs in the checkout.
 *
 * @param {string} program
 * @param {readonly string[]} args
 */
async function outputOf(program, args) {
  const { ok, stdout, stderr } = await run(program, args, { cwd: root, env });
  if (!ok) throw new EnvironmentError(`${program} ${args.join(" ")} failed:\n${stderr}`);
  return stdout;
}

/** Includes uncommitted changes, and omits the files that git ignores. */
async function copyCheckout() {
  const listing = await outputOf("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
  for (const file of listing.split("\0")) {
    const isPresent = file !== "" && existsSync(join(root, file));
    if (isPresent) cpSync(join(root, file), join(copy, file), { recursive: true, verbatimSymlinks: true });
  }
}

/** Makes the copy's manifests require the latest releases, and resolves with their versions. */
async function requireLatestReleases() {
  const lockfilePath = join(copy, "package-lock.json");
  const lockfile = readJson(lockfilePath);
  const workspaces = Object.keys(lockfile.packages).filter((path) => !path.includes("node_modules/"));
  const manifestPaths = workspaces.map((workspace) => join(copy, workspace, "package.json"));

  /** @type {Versions} */
  const latest = {};
  for (const name of peersOf(manifestPaths.map(readJson))) {
    const version = await outputOf("npm", ["view", `${name}@latest`, "version", "--prefer-online"]);
    latest[name] = version.trim();
  }

  for (const path of manifestPaths) writeJson(path, withLatest(readJson(path), latest));
  writeJson(lockfilePath, withoutPeers(lockfile));
  // Without overrides, another package could bring its own older copy of a peer.
  const manifest = readJson(join(copy, "package.json"));
  writeJson(join(copy, "package.json"), { ...manifest, overrides: { ...manifest.overrides, ...latest } });
  return latest;
}

async function install() {
  // These tests need no native addon, and they build the packages themselves.
  const args = ["install", "--engine-strict", "--ignore-scripts"];
  const { ok, stderr } = await run("npm", args, { cwd: copy, env, show: true });
  if (ok) return;
  if (stderr.includes("code EBADENGINE")) {
    throw new EnvironmentError(
      `Node.js ${process.versions.node} is too old for the latest peers, so no test has run. ` +
        "Run this command on a version that npm lists as required above.",
    );
  }
  throw new EnvironmentError("npm install failed, so no test has run.");
}

/** Resolves with a message for each run that failed. */
async function runTests() {
  writeFileSync(loadedPeersFile, "");
  const recorder = pathToFileURL(join(copy, "scripts/latest-peers/record-loads.mjs"));
  const testEnv = {
    ...env,
    NODE_OPTIONS: `--import=${recorder.href}`,
    // For the npm scripts of examples/nestjs-app: Jest needs this flag to load the ES modules of NestJS 12.
    npm_config_node_options: "--experimental-vm-modules",
  };
  const problems = [];
  for (const { options, paths } of vitestRuns) {
    const args = ["node_modules/vitest/vitest.mjs", "run", ...options, ...paths];
    const { ok } = await run(process.execPath, args, { cwd: copy, env: testEnv, show: true });
    if (!ok) problems.push(`vitest run ${options.join(" ")} failed`);
  }
  return problems;
}

function readLoadedReleases() {
  const directories = new Set(readFileSync(loadedPeersFile, "utf8").split("\n").filter(Boolean));
  /** @type {import("./latest-peers/peers.mjs").Release[]} */
  const releases = [...directories].map((directory) => readJson(join(directory, "package.json")));
  return releases.sort((a, b) => a.name.localeCompare(b.name));
}

async function main() {
  await copyCheckout();
  const latest = await requireLatestReleases();
  log(`installing the latest peers in ${copy}`);
  await install();
  const testProblems = await runTests();

  const loaded = readLoadedReleases();
  console.log(`On Node.js ${process.versions.node}, the tests loaded:`);
  const lines = new Set(loaded.map(({ name, version }) => `  ${name} ${version}`));
  for (const line of lines) console.log(line);

  const problems = [...testProblems, ...findVersionProblems(loaded, latest)];
  for (const problem of problems) log(problem);
  if (problems.length > 0) process.exitCode = 1;
  else console.log("The tests pass on the latest peers.");
}

process.on("exit", () => rmSync(copy, { recursive: true, force: true, maxRetries: 5 }));
// By default, a signal ends the process without the event `exit`.
for (const signal of /** @type {const} */ (["SIGHUP", "SIGINT", "SIGTERM"])) {
  process.on(signal, () => process.exit(128 + constants.signals[signal]));
}

try {
  await main();
} catch (error) {
  if (!(error instanceof EnvironmentError)) throw error;
  log(error.message);
  process.exitCode = 1;
}
