import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { access, mkdir, mkdtemp, readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { javaSources, mavenClassPath } from "../../../scripts/environment/maven.mjs";
import { Actors } from "./actors.ts";
import { PeerProcess } from "./peer-process.ts";

const jars = "/usr/share/java";
const cache = fileURLToPath(new URL("../../../node_modules/.cache/quorate-interop/", import.meta.url));

/** The manifests of the system's jars name all dependencies except a logger. */
const zookeeperJars = classPath("zookeeper", "slf4j-simple");

/** Options for a small JVM that starts quickly. SASL is off, because it would cause DNS lookups of the servers. */
const jvmOptions = [
  "-Xmx128m",
  "-XX:+UseSerialGC",
  "-XX:TieredStopAtLevel=1",
  "-Dzookeeper.sasl.client=false",
  "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
];

function classPath(...names: readonly string[]): string {
  return names.map((name) => join(jars, `${name}.jar`)).join(":");
}

/** Starts ZooKeeper's command line, which reads commands from stdin. Its stdout and stderr are merged into `stdout`. */
export function startZooKeeperMain(args: readonly string[]): PeerProcess {
  const command = ["java", ...jvmOptions, "-cp", zookeeperJars, "org.apache.zookeeper.ZooKeeperMain", ...args];
  return new PeerProcess("sh", ["-c", 'exec "$@" 2>&1', "sh", ...command]);
}

export function startCurator(): Promise<Actors> {
  return startJavaPeer("curator");
}

/**
 * Compiles a folder of java/ with java/common if necessary, and starts it. The folder's other files are its resources.
 *
 * @param options further options of the JVM
 */
export async function startJavaPeer(peer: string, options: readonly string[] = []): Promise<Actors> {
  const dependencies = await mavenClassPath(join(javaSources, peer, "pom.xml"));
  const path = [await compile(peer, dependencies), join(javaSources, peer), dependencies].join(":");
  return new Actors(new PeerProcess("java", [...jvmOptions, ...options, "-cp", path, "Peer"]));
}

async function compile(peer: string, dependencies: string): Promise<string> {
  const files = (await readdir(javaSources, { recursive: true }))
    .filter((name) => name.endsWith(".java") && (name.startsWith("common/") || name.startsWith(`${peer}/`)))
    .sort()
    .map((name) => join(javaSources, name));
  const hash = createHash("sha256").update(dependencies);
  for (const file of files) hash.update(await readFile(file));
  const classes = join(cache, hash.digest("hex").slice(0, 16));
  if (await exists(classes)) return classes;
  await mkdir(cache, { recursive: true });
  const fresh = await mkdtemp(join(cache, "javac-"));
  try {
    const options = ["-proc:none", "-parameters", "-encoding", "UTF-8"];
    await promisify(execFile)("javac", [...options, "-d", fresh, "-cp", dependencies, ...files]);
    await rename(fresh, classes).catch(async (error: unknown) => {
      // Another test file compiled the classes concurrently, and finished first.
      if (!(await exists(classes))) throw error;
    });
  } finally {
    await rm(fresh, { recursive: true, force: true });
  }
  return classes;
}

async function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
