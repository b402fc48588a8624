import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";

/** The jars of the Debian package libcurator-recipes-java. */
const debianJars = ["curator-recipes", "slf4j-simple"].map((name) => `/usr/share/java/${name}.jar`).join(":");

/**
 * Runs java/Withdrawals.java with the jars in CURATOR_CLASSPATH. `began` resolves on its first withdrawal, and `done`
 * when it exits.
 */
export function withdrawWithCurator(servers: string, times: number): { began: Promise<unknown>; done: Promise<void> } {
  const source = fileURLToPath(new URL("../java/Withdrawals.java", import.meta.url));
  const classPath = process.env["CURATOR_CLASSPATH"] ?? debianJars;
  const options = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-Dzookeeper.sasl.client=false"];
  const java = spawn("java", ["-cp", classPath, ...options, source, servers, String(times)], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  java.stdout.setEncoding("utf8").on("data", (text: string) => console.log(text.trimEnd()));
  const ended = once(java, "close");
  return { began: Promise.race([once(java.stdout, "data"), ended]), done: ended.then(([code]) => checkStatus(code)) };
}

function checkStatus(code: unknown): void {
  if (code !== 0) throw new Error(`java exited with ${String(code)}`);
}
