import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ZooKeeperEnsemble } from "@quorate/testing";
import { findJavaRuntime } from "../../../packages/testing/src/ensemble/process/java-runtime.ts";

/**
 * Vitest's global setup. A full run starts about 200 servers as local processes, and a class data sharing archive cuts
 * the CPU time of each start by a third. `JAVA_HOME` then points to a script that passes the archive to `java`. A JVM
 * with another class path ignores the archive.
 */
export default async function setup(): Promise<(() => Promise<void>) | undefined> {
  if (process.platform === "win32" || process.env["JAVA_HOME"] !== undefined) return undefined;
  if ((await findJavaRuntime()) === undefined) return undefined;
  const home = await mkdtemp(join(tmpdir(), "quorate-java-"));
  await mkdir(join(home, "bin"));
  const runJavaWith = (option: string): Promise<void> => {
    const script = `#!/bin/sh\nexec java -XX:+IgnoreUnrecognizedVMOptions ${option} "$@"\n`;
    return writeFile(join(home, "bin/java"), script, { mode: 0o755 });
  };
  process.env["JAVA_HOME"] = home;

  await runJavaWith("");
  await using ensemble = await ZooKeeperEnsemble.start({ provider: "process", nodes: 2 });
  // Only this member writes an archive, when it exits.
  await runJavaWith(`-XX:ArchiveClassesAtExit='${home}/classes.jsa'`);
  await ensemble.restart(1);
  await ensemble.ready();
  await ensemble.stop(1);
  await runJavaWith(`-XX:SharedArchiveFile='${home}/classes.jsa'`);
  return () => rm(home, { recursive: true, force: true });
}
