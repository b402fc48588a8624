// @ts-check
/**
 * Tests the packed packages as a user installs them. Needs only Node.js, and runs on Linux, macOS and Windows.
 *
 *   node scripts/smoke.mjs               packs the built packages, and installs them in a temporary directory
 *   node scripts/smoke.mjs <directory>   uses a project in which the tarballs are already installed
 */
import { execFileSync, execSync } from "node:child_process";
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));

/** Installs the packages with the command that `pack-all.mjs` prints for users. @param {string} project */
function install(project) {
  const pack = ["scripts/pack-all.mjs", join(project, "packed")];
  const output = execFileSync(process.execPath, pack, { cwd: root, encoding: "utf8" });
  const command = /npm install .+/.exec(output)?.[0];
  if (command === undefined) throw new Error(`pack-all.mjs must print an npm install command, got ${output}`);
  writeFileSync(join(project, "package.json"), '{ "private": true }\n');
  execSync(`${command} --no-audit --no-fund --prefer-offline`, { cwd: project, stdio: "inherit" });
}

/** Runs the checks from inside the project, so that they import its packages. @param {string} project */
function check(project) {
  const copy = join(project, "quorate-smoke-checks.mjs");
  copyFileSync(join(root, "scripts/smoke-checks.mjs"), copy);
  try {
    execFileSync(process.execPath, [copy], { cwd: project, stdio: "inherit" });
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
