// @ts-check
/** The published packages of the checkout in the current directory, and the rules for their versions. */
import { existsSync, readdirSync, readFileSync } from "node:fs";

/**
 * @typedef {"dependencies" | "devDependencies" | "peerDependencies"} DependencyField
 * @typedef {{ name: string, version: string, publishConfig?: object }
 *   & Partial<Record<DependencyField, Record<string, string>>>} Manifest
 * @typedef {{ file: string, manifest: Manifest }} Package
 */

/** @type {readonly DependencyField[]} */
const dependencyFields = ["dependencies", "devDependencies", "peerDependencies"];

/** Has the version as a constant, because a bundled service cannot read the package's manifest. */
export const otelVersionFile = "packages/otel/src/version.ts";

/** @returns {Package[]} */
export function readPackages() {
  return readdirSync("packages")
    .map((directory) => `packages/${directory}/package.json`)
    .filter((file) => existsSync(file))
    .map((file) => ({ file, manifest: JSON.parse(readFileSync(file, "utf8")) }));
}

/** The version that all packages share. */
export function currentVersion() {
  return /** @type {Manifest} */ (JSON.parse(readFileSync("packages/core/package.json", "utf8"))).version;
}

/**
 * The dependencies of a package on the other packages, with the range that each must have. Peers are exact too,
 * because the packages share `@quorate/core/internal`.
 *
 * @param {Manifest} manifest
 * @param {string} version
 */
export function internalRanges(manifest, version) {
  return dependencyFields.flatMap((field) =>
    Object.entries(manifest[field] ?? {})
      .filter(([name]) => name === "quorate" || name.startsWith("@quorate/"))
      .map(([name, actual]) => ({
        field,
        name,
        actual,
        expected: version,
      })),
  );
}

/** Returns one message for each place in the checkout that would spoil a release of the current version. */
export function releaseProblems() {
  const version = currentVersion();
  /** @type {{ packages: Record<string, Partial<Manifest> | undefined> }} */
  const lockfile = JSON.parse(readFileSync("package-lock.json", "utf8"));
  /** @type {string[]} */
  const problems = [];
  /** @type {(subject: string, actual: string | undefined, expected: string) => void} */
  const compare = (subject, actual, expected) => {
    if (actual !== expected) problems.push(`${subject} must be ${expected}, got ${actual}`);
  };

  for (const { file, manifest } of readPackages()) {
    const directory = file.replace("/package.json", "");
    compare(`${file}: version`, manifest.version, version);
    compare(`package-lock.json: the version of ${directory}`, lockfile.packages[directory]?.version, version);
    for (const { field, name, actual, expected } of internalRanges(manifest, version)) {
      compare(`${file}: ${name} in ${field}`, actual, expected);
    }
    // With `provenance` here, npm rejects every publish outside CI.
    compare(`${file}: publishConfig`, JSON.stringify(manifest.publishConfig), '{"access":"public"}');
    for (const name of ["README.md", "LICENSE"]) {
      if (!existsSync(`${directory}/${name}`)) problems.push(`${directory}/${name} is missing`);
    }
  }
  compare(`${otelVersionFile}: the version`, /= "(.*)"/.exec(readFileSync(otelVersionFile, "utf8"))?.[1], version);
  compare("CHANGELOG.md: the first entry", /^## (\S+)/m.exec(readFileSync("CHANGELOG.md", "utf8"))?.[1], version);
  return problems;
}
