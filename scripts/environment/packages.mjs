// @ts-check
import { existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { EnvironmentError, log, requiresAll, run } from "./shell.mjs";

/**
 * A required program or file, and the Debian or Ubuntu package that provides it.
 *
 * @typedef {readonly [string, string]} Need
 */

/** @type {readonly Need[]} */
const docker = [
  ["dockerd", "docker.io"],
  ["iptables", "iptables"],
  ["/etc/ssl/certs/ca-certificates.crt", "ca-certificates"],
];
/** Part of docker.io in some releases, and a separate package in others. @type {readonly Need[]} */
const dockerClient = [["docker", "docker-cli"]];
/**
 * The shells for the completion tests, `script` for a pseudo-terminal, and jq and openssl for the manual's scripts.
 *
 * @type {readonly Need[]}
 */
const testTools = [
  ["zsh", "zsh"],
  ["fish", "fish"],
  ["script", "bsdutils"],
  ["jq", "jq"],
  ["openssl", "openssl"],
];
/** The packages from which the local image is built. @type {readonly Need[]} */
const imageParts = [
  ["java", "default-jre-headless"],
  ["/usr/share/java/zookeeper.jar", "libzookeeper-java"],
  ["busybox", "busybox-static"],
  ["unzip", "unzip"],
];

/** @param {string} need a program's name or a file's path */
export function isInstalled(need) {
  if (need.startsWith("/")) return existsSync(need);
  const directories = [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin", "/sbin"];
  return directories.some((directory) => existsSync(join(directory, need)));
}

const isRoot = process.getuid?.() === 0;

/** @param {readonly string[]} args a program and its arguments @param {{ show?: boolean }} [options] */
function runAsRoot(args, options) {
  const command = ["DEBIAN_FRONTEND=noninteractive", ...args];
  return isRoot ? run("env", command, options) : run("sudo", ["--non-interactive", "env", ...command], options);
}

/**
 * Installs the missing packages.
 * @param {readonly Need[]} needs
 * @param {string} purpose the error message if the packages cannot be installed
 */
export async function install(needs, purpose) {
  const packages = needs.filter(([need]) => !isInstalled(need)).map(([, name]) => name);
  if (packages.length === 0) return;
  const command = `apt-get install --no-install-recommends ${packages.join(" ")}`;
  if (!existsSync("/etc/debian_version") || !(isRoot || requiresAll)) {
    throw new EnvironmentError(`${purpose}. On Debian or Ubuntu, as root: ${command}`);
  }
  log(`installing ${packages.join(" ")}`);
  await runAsRoot(["apt-get", "update", "-qq"], { show: true });
  const result = await runAsRoot(["apt-get", "install", "-y", "-qq", "--no-install-recommends", ...packages]);
  if (!result.ok) throw new EnvironmentError(`${command} failed:\n${result.stderr.trim()}`);
}

/**
 * Stops a service that its package has started, and keeps it from starting at boot.
 * @param {string} name
 */
export async function disableService(name) {
  const stopped = await runAsRoot(["/usr/sbin/invoke-rc.d", name, "stop"]);
  const disabled = await runAsRoot(["/usr/sbin/update-rc.d", name, "disable"]);
  if (!stopped.ok || !disabled.ok) log(`could not disable the service ${name}, which the tests do not use`);
}

export async function installDocker() {
  const purpose = "Docker is not running: start it (`docker info` must work) or install it";
  await install(docker, purpose);
  await install(dockerClient, purpose);
}

export async function installImageParts() {
  await install(
    imageParts,
    "No image registry is reachable, and the packages for building a ZooKeeper image are missing; alternatively, set ZK_IMAGE to a local image",
  );
}

export async function installJavaAndMaven() {
  await install([["java", "default-jre-headless"]], "Java is missing, and ZooKeeper servers need it");
  await install([["mvn", "maven"]], "Maven is missing, and the download of ZooKeeper 3.4 and 3.10 needs it");
}

export async function installTestTools() {
  await install(testTools, "jq, openssl or a shell for the completion tests is missing");
}

/**
 * The command of Docker Compose, if this machine has it: Docker's plugin, or else the standalone program.
 * @returns {Promise<readonly [program: string, ...args: string[]] | undefined>}
 */
export async function findCompose() {
  if ((await run("docker", ["compose", "version"], { timeoutMs: 20_000 })).ok) return ["docker", "compose"];
  return isInstalled("docker-compose") ? ["docker-compose"] : undefined;
}

export async function installCompose() {
  if ((await findCompose()) !== undefined) return;
  await install([["docker-compose", "docker-compose"]], "Docker Compose is missing, and one example's test needs it");
}

/** Whether the system is Debian itself. Derived distributions lack its suites and some of its packages. */
export function isDebian() {
  try {
    return /^ID="?debian"?$/m.test(readFileSync("/etc/os-release", "utf8"));
  } catch {
    return false;
  }
}

export async function installBrowser() {
  // The headless shell needs a third of the CPU time.
  const browser = isDebian() ? "chromium-headless-shell" : "chromium";
  await install([[browser, browser]], "Chromium is missing, and the inspector's browser tests need it");
}
