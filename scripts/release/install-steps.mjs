// @ts-check
/** The steps that install the packed packages in a user's project. */
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { readPackages } from "./packages.mjs";

const manifests = readPackages().map(({ manifest }) => manifest);

export const tarballs = manifests.map(({ name, version }) => ({
  name,
  file: `${name.replace("@", "").replace("/", "-")}-${version}.tgz`,
}));

/** The test kit would take a project's vitest, its optional peer, into production. The command depends on the kit. */
const development = tarballs.filter(({ name }) => name === "quorate" || name === "@quorate/testing");
const production = tarballs.filter((tarball) => !development.includes(tarball));
/** pnpm and Yarn would look for the tarballs' own dependencies in the registry. */
const overridden = tarballs.filter(({ name }) => manifests.some(({ dependencies = {} }) => name in dependencies));

const keepInProduction = 'If production runs the command quorate, keep it and the test kit in "dependencies"';

/** @param {string} directory */
function npmSteps(directory) {
  const pathsOf = (/** @type {typeof tarballs} */ some) =>
    some.map(({ file }) => `"${join(directory, file)}"`).join(" ");
  // Neither npm nor the shells of Windows expand `*` in an argument.
  const paths = process.platform === "win32" ? pathsOf(tarballs) : `"${directory}"/quorate-*.tgz`;
  return `With npm, run this in your project:

npm install ${paths}
npm install --save-dev ${pathsOf(development)}

${keepInProduction}: use --save-prod for --save-dev.
Then npm ci --omit=dev --omit=optional keeps vitest out, but also omits other packages' optional dependencies.`;
}

/** @param {string} directory */
export function pnpmSteps(directory) {
  const vendor = basename(directory);
  return `With pnpm, add this to ${join(dirname(directory), "pnpm-workspace.yaml")}:

overrides:
${overridden.map(({ name, file }) => `  "${name}": "file:./${vendor}/${file}"`).join("\n")}

Then run this in your project. In a workspace's package, such as packages/api, start the paths with ../../ instead.

pnpm add "./${vendor}"/quorate-*.tgz
pnpm add --save-dev ${development.map(({ file }) => `"./${vendor}/${file}"`).join(" ")}

${keepInProduction}: use --save-prod for --save-dev.`;
}

/** @param {string} directory */
export function yarnSteps(directory) {
  const byName = (/** @type {typeof tarballs} */ some) =>
    Object.fromEntries(some.map(({ name, file }) => [name, `file:./${basename(directory)}/${file}`]));
  const settings = {
    dependencies: byName(production),
    devDependencies: byName(development),
    resolutions: byName(overridden),
  };
  return `With Yarn, merge this into ${join(dirname(directory), "package.json")}, and run yarn install:

${JSON.stringify(settings, null, 2)}

${keepInProduction}.`;
}

const stepsByLockfile = { "package-lock.json": npmSteps, "pnpm-lock.yaml": pnpmSteps, "yarn.lock": yarnSteps };

/**
 * The steps for each package manager that has a lockfile next to the directory, or else for npm.
 *
 * @param {string} directory has the tarballs
 */
export function installSteps(directory) {
  const used = Object.entries(stepsByLockfile).filter(([lockfile]) => existsSync(join(dirname(directory), lockfile)));
  if (used.length > 0) return used.map(([, steps]) => steps(directory)).join("\n\n");
  return `${npmSteps(directory)}

For pnpm or Yarn, run its install command first, and pack again into a directory next to its lockfile.`;
}
