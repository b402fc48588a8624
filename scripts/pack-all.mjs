// @ts-check
/**
 * Packs every package as npm would publish it, for use in other projects. Each packed package.json has the commit as
 * `gitHead`.
 *
 *   node scripts/pack-all.mjs [directory]    usually a project's vendor/; default: packed/
 */
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import spawn from "cross-spawn";
import { installSteps, tarballs } from "./release/install-steps.mjs";
import { readPackages } from "./release/packages.mjs";

/** `git archive` replaces this placeholder with the commit: see .gitattributes. */
const archivedCommit = "$Format:%H$";

function currentCommit() {
  if (!archivedCommit.startsWith("$")) return archivedCommit;
  // Without --git-dir, git would also search the parent directories, and could find an unrelated repository.
  const { status, stdout } = spawn.sync("git", ["--git-dir=.git", "rev-parse", "HEAD"], { encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

const directory = resolve(process.argv[2] ?? "packed");
const packages = readPackages();
const gitHead = currentCommit();
if (gitHead === undefined) console.error("cannot determine the commit, so the packages will have no gitHead");

/** Packs copies of the packages, so that even an interrupted run leaves the clone unchanged. */
function pack() {
  const copy = mkdtempSync(join(tmpdir(), "quorate-pack-"));
  try {
    writeFileSync(join(copy, "package.json"), JSON.stringify({ workspaces: ["packages/*"] }));
    for (const { file, manifest } of packages) {
      const source = dirname(file);
      const filter = (/** @type {string} */ path) => basename(path) !== "node_modules";
      cpSync(source, join(copy, source), { recursive: true, filter });
      writeFileSync(join(copy, file), `${JSON.stringify({ ...manifest, gitHead }, null, 2)}\n`);
    }
    const args = ["pack", "--silent", "--workspaces", "--pack-destination", directory];
    return spawn.sync("npm", args, { cwd: copy, stdio: ["ignore", "ignore", "inherit"] });
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

mkdirSync(directory, { recursive: true });
const { status, error } = pack();
if (error) throw error;
if (status !== 0) process.exit(status ?? 1);

console.log(`Packed ${tarballs.length} packages into ${directory}.\n\n${installSteps(directory)}`);
if (process.argv[2] === undefined) {
  console.log("These paths work only on this machine. For a shared project: npm run pack:all -- <project>/vendor");
}

// The install commands' `*` would match these files too.
const withoutVersion = (/** @type {string} */ file) => file.replace(/-\d+\.\d+\.\d+.*\.tgz$/, ".tgz");
const outdated = readdirSync(directory).filter((found) =>
  tarballs.some(({ file }) => found !== file && withoutVersion(found) === withoutVersion(file)),
);
if (outdated.length > 0) {
  console.error(`\nBefore you install, delete these tarballs of other versions from ${directory}:`);
  for (const file of outdated) console.error(`  ${file}`);
}
