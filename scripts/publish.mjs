// @ts-check
/**
 * Builds the packages and publishes those whose current version the registry does not have, so a second run completes
 * an interrupted one. A prerelease gets its identifier as its dist-tag (`rc`), and leaves `latest` unchanged.
 *
 *   node scripts/publish.mjs [--dry-run] [--registry <url>] [--trusted]
 *
 * `--trusted` is for the release workflow: it publishes with provenance, and requires that every package exists in the
 * registry.
 */
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { nextRelease } from "./checks/next-release.mjs";
import { exitOnProblems, npm, publishedPackages } from "./release/commands.mjs";
import { currentVersion, internalRanges, readPackages, releaseProblems } from "./release/packages.mjs";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));

const { values: options } = parseArgs({
  options: { "dry-run": { type: "boolean" }, registry: { type: "string" }, trusted: { type: "boolean" } },
});
// npm ignores an empty --registry, as from an unset variable, and would publish to its default.
if (options.registry !== undefined && !/^https?:\/\/[^/]/.test(options.registry)) {
  exitOnProblems([`--registry must be an http or https URL, got ${JSON.stringify(options.registry)}`]);
}
// A registry that the user has configured for the scope would override --registry.
const registryFlags =
  options.registry === undefined ? [] : [`--registry=${options.registry}`, `--@quorate:registry=${options.registry}`];

const version = currentVersion();
exitOnProblems(releaseProblems());
if ((await nextRelease()) !== undefined) {
  exitOnProblems([`${version} does not include the pending changesets: run \`node scripts/set-version.mjs\` first`]);
}

const published = publishedPackages(version, registryFlags);
const pending = dependenciesFirst(readPackages()).filter(({ manifest }) => !published.has(manifest.name));
if (pending.length === 0) {
  console.log(`All packages are already published at ${version}.`);
  process.exit(0);
}
if (options.trusted) {
  const existing = publishedPackages("latest", registryFlags);
  exitOnProblems(
    pending
      .filter(({ manifest }) => !existing.has(manifest.name))
      .map(
        ({ manifest }) =>
          `trusted publishing cannot create ${manifest.name}: see "The first publish" in scripts/release/README.md`,
      ),
  );
}

// An incremental build keeps the declarations of deleted source files.
for (const { file } of readPackages()) rmSync(join(dirname(file), "dist"), { recursive: true, force: true });
npm("run", "build");

const distTag = /-([^.]+)/.exec(version)?.[1];
const publishFlags = [
  ...registryFlags,
  ...(distTag === undefined ? [] : [`--tag=${distTag}`]),
  ...(options.trusted ? ["--provenance"] : []),
  ...(options["dry-run"] ? ["--dry-run"] : []),
];
// npm publishes the workspaces in the order of the flags, and stops at the first failure.
npm("publish", ...pending.map(({ file }) => `--workspace=${dirname(file)}`), ...publishFlags);

/**
 * Orders the packages so that each can be installed as soon as it is published.
 *
 * @param {readonly import("./release/packages.mjs").Package[]} packages
 */
function dependenciesFirst(packages) {
  /** @type {Set<(typeof packages)[number]>} */
  const ordered = new Set();
  /** @param {(typeof packages)[number]} entry */
  const visit = (entry) => {
    const required = internalRanges(entry.manifest, version).filter(({ field }) => field !== "devDependencies");
    packages.filter(({ manifest }) => required.some(({ name }) => name === manifest.name)).forEach(visit);
    ordered.add(entry);
  };
  packages.forEach(visit);
  return [...ordered];
}
