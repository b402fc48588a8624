// @ts-check
import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { homedir } from "node:os";
import { basename, delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { mavenClassPath } from "./maven.mjs";
import { allowsSkipping, unpackPackages } from "./other-suites.mjs";
import { installJavaAndMaven } from "./packages.mjs";
import { EnvironmentError, log, requiresAll } from "./shell.mjs";

/**
 * The ZooKeeper releases that tests run as local processes, each with the Debian suite that has it, or else the
 * `pom.xml` whose only dependencies are its jars.
 *
 * @type {Record<string, { suite: string } | { pom: string }>}
 */
const releases = {
  3.4: { pom: fileURLToPath(new URL("zookeeper-3.4/pom.xml", import.meta.url)) },
  3.8: { suite: "bookworm" },
  3.9: { suite: "sid" },
  "3.10": { pom: fileURLToPath(new URL("zookeeper-3.10/pom.xml", import.meta.url)) },
};
const suites = Object.values(releases).flatMap((source) => ("suite" in source ? source.suite : []));
const poms = Object.values(releases).flatMap((source) => ("pom" in source ? source.pom : []));
const serverPackage = "libzookeeper-java";
const serverJars = ["zookeeper", "zookeeper-jute"];

/**
 * The suite of the servers' libraries. All releases share it, because the libraries of the newest suite need a newer
 * Java.
 */
const librarySuite = "bookworm";
const libraries = {
  "libslf4j-java": ["slf4j-api", "slf4j-simple"],
  "liblog4j1.2-java": ["log4j-1.2"],
  "libcommons-cli-java": ["commons-cli"],
  "libcommons-io-java": ["commons-io"],
  "libdropwizard-metrics-java": ["metrics-core"],
  "libsnappy-java": ["snappy-java"],
  "libjctools-java": ["jctools-core"],
  "libnetty-java": [
    "netty-buffer",
    "netty-codec",
    "netty-common",
    "netty-handler",
    "netty-resolver",
    "netty-transport",
    "netty-transport-native-epoll",
    "netty-transport-native-unix-common",
  ],
};

const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "quorate");
/** The name includes a hash of this file and each `pom.xml`, so that a change to one unpacks the releases again. */
const unpacked = join(cache, `zookeeper-${hashOf([fileURLToPath(import.meta.url), ...poms])}`);

/** @param {readonly string[]} files */
function hashOf(files) {
  const hash = createHash("sha256");
  for (const file of files) hash.update(readFileSync(file));
  return hash.digest("hex").slice(0, 8);
}

/**
 * Unpacks each release into a directory named `3.4` and so on, without installing it. Uses ZOOKEEPER_RELEASES unchanged
 * if it is set.
 * @returns {Promise<Record<string, string>>} the environment variable that points to the releases, or nothing if they
 *   are unavailable
 */
export async function prepareReleases() {
  const given = process.env["ZOOKEEPER_RELEASES"];
  if (given !== undefined) {
    const missing = Object.keys(releases).filter((release) => !existsSync(join(given, release)));
    if (requiresAll && missing.length > 0)
      throw new EnvironmentError(`ZOOKEEPER_RELEASES must also contain ${missing.join(", ")}, got ${given}`);
    return { ZOOKEEPER_RELEASES: given };
  }
  try {
    if (!existsSync(unpacked)) await unpackReleases();
    return { ZOOKEEPER_RELEASES: unpacked };
  } catch (error) {
    if (!allowsSkipping(error)) throw error;
    log(
      `Skipping the tests on ZooKeeper ${Object.keys(releases).join(", ")}: ${error.message}. To run them, unpack each release into a directory named after its version, and set ZOOKEEPER_RELEASES to the parent directory`,
    );
    return {};
  }
}

async function unpackReleases() {
  await installJavaAndMaven();
  mkdirSync(cache, { recursive: true });
  const work = mkdtempSync(join(cache, "new-"));
  try {
    /** @type {Record<string, string[]>} */
    const packages = { [librarySuite]: Object.keys(libraries) };
    for (const suite of suites) packages[suite] = [...(packages[suite] ?? []), serverPackage];
    await unpackPackages(packages, work);
    for (const [release, source] of Object.entries(releases)) {
      const lib = join(work, "homes", release, "lib");
      mkdirSync(lib, { recursive: true });
      if ("pom" in source) {
        const jars = (await mavenClassPath(source.pom)).split(delimiter);
        for (const jar of jars) copyFileSync(jar, join(lib, basename(jar)));
      } else {
        for (const jar of serverJars) copyJar(join(work, source.suite), jar, lib, `${jar}-${release}`);
      }
      for (const jar of Object.values(libraries).flat()) copyJar(join(work, librarySuite), jar, lib, jar);
    }
    // Another run may have done the same meanwhile.
    if (!existsSync(unpacked)) renameSync(join(work, "homes"), unpacked);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/**
 * @param {string} files the unpacked packages
 * @param {string} jar
 * @param {string} lib
 * @param {string} name
 */
function copyJar(files, jar, lib, name) {
  const content = readFileSync(join(files, "usr/share/java", `${jar}.jar`), "latin1");
  // Debian's manifests refer to the jars installed on the machine, which belong to another release. Renaming the
  // manifest hides it from Java.
  writeFileSync(join(lib, `${name}.jar`), content.replaceAll("META-INF/MANIFEST.MF", "META-INF/MANIFEST.NO"), "latin1");
}
