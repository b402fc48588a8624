// @ts-check
import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { homedir } from "node:os";
import { basename, delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { isInstalled } from "./packages.mjs";
import { EnvironmentError, log, run } from "./shell.mjs";

/** Each folder with a `pom.xml` is a peer. */
export const javaSources = fileURLToPath(new URL("../../test/interop/java/", import.meta.url));
const cache = join(process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"), "quorate");
const goal = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath";

/**
 * The class path of the dependencies in a `pom.xml`. Maven runs only if the file is new, or a jar is missing.
 * @param {string} pom
 */
export async function mavenClassPath(pom) {
  const file = join(cache, `classpath-${createHash("sha256").update(readFileSync(pom)).digest("hex").slice(0, 16)}`);
  if (!existsSync(file) || !readFileSync(file, "utf8").split(delimiter).every(existsSync)) {
    log(`downloading the dependencies of ${basename(dirname(pom))}`);
    mkdirSync(cache, { recursive: true });
    const partial = `${file}.${randomUUID()}`;
    const args = ["--batch-mode", "--quiet", "--file", pom, goal, `-Dmdep.outputFile=${partial}`];
    const { ok, stdout, stderr } = await run("mvn", args, { timeoutMs: 900_000 });
    if (!ok) throw new EnvironmentError(`Maven cannot resolve the dependencies in ${pom}:\n${stdout}${stderr}`);
    renameSync(partial, file);
  }
  return readFileSync(file, "utf8");
}

/** Downloads the dependencies of all peers, which could outlast a test's timeout. */
export async function downloadJavaPeers() {
  if (!isInstalled("mvn")) return;
  const poms = readdirSync(javaSources).map((peer) => join(javaSources, peer, "pom.xml"));
  for (const pom of poms.filter(existsSync)) await mavenClassPath(pom);
}
