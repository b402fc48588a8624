// @ts-check
import { downloadJavaPeers } from "./maven.mjs";
import { downloadNetty } from "./netty.mjs";
import { install, installBrowser, installCompose, installTestTools, isInstalled } from "./packages.mjs";
import { EnvironmentError, log, requiresAll } from "./shell.mjs";

/** @import { Need } from "./packages.mjs" */

/** @type {readonly Need[]} */
const javaClient = [
  ["java", "default-jre-headless"],
  ["/usr/share/java/zookeeper.jar", "libzookeeper-java"],
  ["/usr/share/java/slf4j-simple.jar", "libslf4j-java"],
];

/** @type {readonly Need[]} */
const maven = [
  ["javac", "default-jdk-headless"],
  ["mvn", "maven"],
];

/**
 * The third-party clients that test/interop runs, and their system packages. @satisfies {Record<string, readonly
 * Need[]>}
 */
const peers = {
  "ZooKeeper's command line": javaClient,
  "Apache Curator": maven,
  "Spring Cloud Zookeeper": maven,
  "Apache Dubbo": maven,
  "Apache Kafka": maven,
  // For examples/jvm-lock and the benchmarks.
  "the distribution's Curator": [
    ...javaClient,
    ["javac", "default-jdk-headless"],
    ["/usr/share/java/curator-recipes.jar", "libcurator-recipes-java"],
    ["/usr/share/java/curator-x-discovery.jar", "libcurator-discovery-java"],
  ],
  // The package is installed for the system's interpreter, which may not be the first `python3` in PATH.
  kazoo: [
    ["/usr/bin/python3", "python3"],
    ["/usr/lib/python3/dist-packages/kazoo/client.py", "python3-kazoo"],
  ],
};

/** @typedef {keyof typeof peers} PeerName */

export const peerNames = /** @type {readonly PeerName[]} */ (Object.keys(peers));

/**
 * The packages that this client needs and that are not installed.
 * @param {PeerName} name
 */
export function missingPackages(name) {
  return peers[name].filter(([need]) => !isInstalled(need)).map(([, packageName]) => packageName);
}

/** Installs the clients and tools if possible. Tests of a missing client are skipped, with the reason. */
export async function installPeers() {
  /** @type {readonly Need[]} */
  const needs = [...new Set(Object.values(peers).flat())];
  await ifPossible(install(needs, "Some of the clients the interop tests run are missing"));
  await ifPossible(downloadJavaPeers());
  await ifPossible(downloadNetty());
  await ifPossible(installTestTools());
  await ifPossible(installCompose());
  await ifPossible(installBrowser());
}

/** @param {Promise<void>} installing */
async function ifPossible(installing) {
  try {
    await installing;
  } catch (error) {
    if (!(error instanceof EnvironmentError) || requiresAll) throw error;
    log(error.message);
  }
}
