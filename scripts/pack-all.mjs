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
    return spawn.sync("npm", args, { cwd: copy, stdio: ["ignore", "inherit", "inherit"] });
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

mkdirSync(directory, { recursive: true });
const { status, error } = pack();
if (error) throw error;
if (status !== 0) process.exit(status ?? 1);

const tarballs = packages.map(({ manifest: { name, version } }) => ({
  name,
  file: `${name.replace("@", "").replace("/", "-")}-${version}.tgz`,
}));

/** The test kit would take a project's vitest, its optional peer, into production. The command depends on the kit. */
const isDevelopment = (name = "") => name === "quorate" || name === "@quorate/testing";
const development = tarballs.filter(({ name }) => isDevelopment(name));

if (process.argv[2] !== undefined) {
  const dependencies = tarballs.map(({ name, file }) => [name, `file:./${basename(directory)}/${file}`]);
  // pnpm and Yarn would look for the tarballs' own dependencies in the registry.
  const needed = new Set(packages.flatMap(({ manifest }) => Object.keys(manifest.dependencies ?? {})));
  const overrides = dependencies.filter(([name = ""]) => needed.has(name));
  const yarn = {
    dependencies: Object.fromEntries(dependencies.filter(([name]) => !isDevelopment(name))),
    devDependencies: Object.fromEntries(dependencies.filter(([name]) => isDevelopment(name))),
    resolutions: Object.fromEntries(overrides),
  };
  console.log(`
The paths for Yarn and pnpm assume that ${dirname(directory)} is your project's root. Otherwise, adjust them.

With Yarn, merge this into ${join(dirname(directory), "package.json")}, and run yarn install:

${JSON.stringify(yarn, null, 2)}

With pnpm, add this to ${join(dirname(directory), "pnpm-workspace.yaml")}:

overrides:
${overrides.map(([name, path]) => `  "${name}": "${path}"`).join("\n")}

Then run pnpm add with the tarballs. In a workspace, their paths must be relative to the package:

pnpm add "./${basename(directory)}"/quorate-*.tgz        # in the root
pnpm add "../../${basename(directory)}"/quorate-*.tgz    # in a package such as packages/api

Then make the command and the test kit development dependencies, with paths of the same form:

pnpm add --save-dev ${development.map(({ file }) => `"./${basename(directory)}/${file}"`).join(" ")}
`);
}

const pathsOf = (/** @type {typeof tarballs} */ some) => some.map(({ file }) => `"${join(directory, file)}"`).join(" ");
// Neither npm nor the shells of Windows expand `*` in an argument.
const paths = process.platform === "win32" ? pathsOf(tarballs) : `"${directory}"/quorate-*.tgz`;
console.log(`With npm, run this in your project:

npm install ${paths}
npm install --save-dev ${pathsOf(development)}

If production runs the command quorate, keep it and the test kit in "dependencies": use --save-prod for --save-dev.
Then npm ci --omit=dev --omit=optional keeps vitest out, but also omits other packages' optional dependencies.`);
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
