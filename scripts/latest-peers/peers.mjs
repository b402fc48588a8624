// @ts-check
/** Decides which packages get their latest release, and whether the tests have loaded those releases. */

/**
 * @typedef {Record<string, string>} Versions by the name of the package
 * @typedef {{ dependencies?: Versions, devDependencies?: Versions, peerDependencies?: Versions }} Manifest
 * @typedef {{ packages: Record<string, Manifest> }} Lockfile
 * @typedef {{ name: string, version: string }} Release
 */

const dependencyFields = /** @type {const} */ (["dependencies", "devDependencies", "peerDependencies"]);

/** The packages whose internals Quorate uses. A run that does not load one of them proves nothing about it. */
const requiredPeers = ["@nestjs/common", "@nestjs/core", "@opentelemetry/sdk-metrics", "undici"];

/** The packages of a scope are released together, and depend on each other. @param {string} name */
export function isPeer(name) {
  return name === "undici" || name.startsWith("@nestjs/") || name.startsWith("@opentelemetry/");
}

/** Returns the sorted names of the peers that the manifests list. @param {readonly Manifest[]} manifests */
export function peersOf(manifests) {
  const names = manifests.flatMap((manifest) =>
    dependencyFields.flatMap((field) => Object.keys(manifest[field] ?? {})),
  );
  return [...new Set(names)].filter(isPeer).sort();
}

/**
 * Returns a manifest that requires the latest releases. It also replaces the peer ranges, so that a new major version
 * is tested before it is supported.
 *
 * @template {Manifest} T
 * @param {T} manifest
 * @param {Versions} latest
 */
export function withLatest(manifest, latest) {
  const result = structuredClone(manifest);
  for (const field of dependencyFields) {
    const versions = result[field] ?? {};
    for (const [name, version] of Object.entries(latest)) {
      if (name in versions) versions[name] = version;
    }
  }
  return result;
}

/** Returns a lockfile without any copy of a peer, or the packages inside one. @param {Lockfile} lockfile */
export function withoutPeers(lockfile) {
  const others = Object.entries(lockfile.packages).filter(([path]) => !path.split(/\/?node_modules\//).some(isPeer));
  return { ...lockfile, packages: Object.fromEntries(others) };
}

/**
 * Returns a message for each peer that the tests loaded in another version, and for each required one that they did
 * not load.
 *
 * @param {readonly Release[]} loaded
 * @param {Versions} latest
 */
export function findVersionProblems(loaded, latest) {
  const problems = [];
  for (const { name, version } of loaded) {
    const isOtherVersion = name in latest && version !== latest[name];
    if (isOtherVersion) problems.push(`the tests must load ${name} ${latest[name]}, got ${version}`);
  }
  for (const name of requiredPeers) {
    const wasLoaded = loaded.some((release) => release.name === name);
    if (!wasLoaded) problems.push(`no test loaded ${name}`);
  }
  return problems;
}
