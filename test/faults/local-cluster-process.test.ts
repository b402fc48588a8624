import { mkdir, mkdtemp, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmbeddedServer, LocalCluster } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { isFree } from "../../packages/testing/src/ensemble/free-ports.ts";
import { javaRuntime } from "../../packages/testing/src/ensemble/process/java-runtime.ts";
import { eventually } from "../support/eventually.ts";
import { providersHere } from "../support/servers/providers.ts";

describe.runIf((await providersHere()).includes("process"))("a local cluster of processes", () => {
  const options = { nodes: 1, provider: "process", firstPort: 31_600 } as const;
  let root: string;
  let directory: string;

  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), "quorate-local-cluster-"));
    directory = join(root, "cluster");
    await mkdir(directory);
  });

  afterEach(async () => {
    vi.unstubAllEnvs();
    await LocalCluster.remove(directory);
    await rm(root, { recursive: true });
  });

  test("remove() stops a member that was started through another symbolic link", async () => {
    for (const link of ["first", "second"]) await symlink(directory, join(root, link), "junction");
    const cluster = await LocalCluster.create(join(root, "first"), options);
    await cluster.start(1);
    await cluster.ready();
    expect(await (await LocalCluster.open(join(root, "second")))?.leader()).toBe(1);
    await LocalCluster.remove(join(root, "second"));
    expect(await isFree(Number(cluster.connectString.split(":")[1]))).toBe(true);
  });

  test("create() rejects a client port that is in use, and writes nothing", async () => {
    await using _other = await EmbeddedServer.start({ port: options.firstPort + 1 });
    const creating = LocalCluster.create(directory, { ...options, nodes: 3 });
    await expect(creating).rejects.toThrow(/port 31601 is in use.*firstPort.*--port/);
    expect(await readdir(directory)).toEqual([]);
  });

  test("create() binds a secureClientPort in config to loopback", async () => {
    await LocalCluster.create(directory, { ...options, config: { secureClientPort: "31601" } });
    const zooCfg = await readFile(join(directory, "1", "conf", "zoo.cfg"), "utf8");
    expect(zooCfg).toContain("secureClientPortAddress=127.0.0.1\n");
  });

  test("create() rejects a directory that has a member's folder, and remove() keeps the folder", async () => {
    await mkdir(join(directory, "2"));
    await writeFile(join(directory, "2", "notes"), "mine");
    await expect(LocalCluster.create(directory, { ...options, nodes: 3 })).rejects.toThrow("2 already exists");
    await LocalCluster.remove(directory);
    expect(await readFile(join(directory, "2", "notes"), "utf8")).toBe("mine");
  });

  test("concurrent calls of start() start one server", async () => {
    const cluster = await LocalCluster.create(directory, options);
    await Promise.all([cluster.start(1), cluster.start(1)]);
    await cluster.ready();
    expect((await readFile(join(directory, "1", "log"), "utf8")).match(/Starting server/g)).toHaveLength(1);
  });

  describe.skipIf(process.platform === "win32")("the check of Java", () => {
    /** Wraps Java in a script that runs `command` in place of `java -version`. */
    async function replaceVersionCheck(command: string): Promise<void> {
      const { java } = await javaRuntime();
      const script = `#!/bin/sh\nif [ "$1" = -version ]; then ${command}; fi\nexec '${java}' "$@"\n`;
      await mkdir(join(root, "bin"));
      await writeFile(join(root, "bin", "java"), script, { mode: 0o755 });
      vi.stubEnv("JAVA_HOME", root);
    }

    test("kills a java -version that hangs, and the member still starts", async () => {
      await LocalCluster.create(directory, options);
      const pidFile = join(root, "pid");
      await replaceVersionCheck(`trap '' TERM; echo $$ > '${pidFile}'; exec sleep 600`);
      const cluster = await LocalCluster.open(directory);
      const pid = Number(await readFile(pidFile, "utf8"));
      expect(() => process.kill(pid, 0)).toThrow("ESRCH");
      await cluster?.start(1);
      await cluster?.ready();
      expect(await cluster?.leader()).toBe(1);
    });

    test.for(["exit 1", "kill -KILL $$"])("rejects a java -version that ends with %s", async (command) => {
      await replaceVersionCheck(command);
      await expect(LocalCluster.create(directory, options)).rejects.toThrow("cannot find Java");
    });
  });

  test("ready() rejects with the output of the only member if it has already exited", async () => {
    const cluster = await LocalCluster.create(directory, options);
    await writeFile(join(directory, "1", "conf", "zoo.cfg"), "tickTime=soon\n");
    await cluster.start(1);
    await eventually(async () => expect(await cluster.status()).toMatchObject([{ mode: "stopped" }]));
    await expect(cluster.ready({ timeoutMs: 1000 })).rejects.toThrow(/member 1 has exited: .*NumberFormatException/);
  });
});
