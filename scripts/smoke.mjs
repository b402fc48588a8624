// @ts-check
/**
 * Tests the packed packages as a user installs them. Needs only Node.js, and runs on Linux, macOS and Windows.
 *
 *   node scripts/smoke.mjs               packs the built packages, and installs them in a temporary directory
 *   node scripts/smoke.mjs <directory>   uses a project in which the tarballs are already installed
 */
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import spawn from "cross-spawn";

const root = fileURLToPath(new URL("..", import.meta.url));

/** @param {string} cwd @param {string} program @param {string[]} args */
function run(cwd, program, ...args) {
  const { status, error } = spawn.sync(program, args, { cwd, stdio: "inherit" });
  if (status !== 0) throw error ?? new Error(`${program} ${args[0]} exited with ${status}`);
}

/** @param {string} project */
function install(project) {
  const packed = join(project, "packed");
  mkdirSync(packed);
  run(root, process.execPath, "scripts/pack-all.mjs", packed);
  writeFileSync(join(project, "package.json"), '{ "private": true }\n');
  const tarballs = readdirSync(packed).map((name) => `./packed/${name}`);
  run(project, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", ...tarballs);
}

/** Runs the checks from inside the project, so that they import its packages. @param {string} project */
function check(project) {
  const copy = join(project, "quorate-smoke-checks.mjs");
  copyFileSync(join(root, "scripts/smoke-checks.mjs"), copy);
  try {
    run(project, process.execPath, copy);
  } finally {
    rmSync(copy);
  }
}

const [installed] = process.argv.slice(2);
if (installed === undefined) {
  const project = mkdtempSync(join(tmpdir(), "quorate smoke "));
  try {
    install(project);
    check(project);
  } finally {
    rmSync(project, { recursive: true, force: true, maxRetries: 5 });
  }
} else {
  check(resolve(installed));
}
