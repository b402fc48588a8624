/** The script runs with shell scripts in place of `docker` and `dockerd`, and with nothing else in its PATH. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { skipWithout } from "../support/process/platform.ts";

let directory: string;
let daemon: ChildProcess;

const writeProgram = (name: string, script: string): Promise<void> =>
  writeFile(join(directory, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });

/** As the script records a daemon that it has started. */
const recordDaemon = (): string => `echo ${daemon.pid} > "$QUORATE_DOCKERD_PID_FILE"`;

function start(script: string) {
  const args = ["scripts/in-test-environment.mjs", "--docker-only", "/bin/sh", "-c", script];
  const env = { PATH: directory, TMPDIR: directory, ZK_IMAGE: "image" };
  // In a process group of its own, as a shell starts it.
  const child = spawn(process.execPath, args, { env, detached: true, stdio: ["pipe", "pipe", "ignore"] });
  return { child, status: once(child, "close").then(([code]) => code as number) };
}

async function isDaemonRunning(): Promise<boolean> {
  return /\(dockerd\) [^Z]/.test(await readFile(`/proc/${daemon.pid}/stat`, "utf8").catch(() => ""));
}

describe("in-test-environment.mjs", () => {
  beforeEach(async () => {
    skipWithout("/proc");
    directory = await mkdtemp(join(tmpdir(), "quorate-environment-"));
    await writeProgram("docker", '[ "$1" != images ] || echo image');
    await writeProgram("dockerd", "read line");
    daemon = spawn(join(directory, "dockerd"));
    await once(daemon, "spawn");
    return async () => {
      daemon.kill("SIGKILL");
      await rm(directory, { recursive: true });
    };
  });

  test.for([0, 3])("stops the daemon that it started when the command exits with %i", async (exitCode) => {
    expect(await start(`${recordDaemon()}; exit ${exitCode}`).status).toBe(exitCode);
    expect(await isDaemonRunning()).toBe(false);
    expect((await readdir(directory)).sort()).toEqual(["docker", "dockerd"]);
  });

  test("stops the daemon that it started when the image cannot be prepared", async () => {
    await writeProgram("docker", `[ "$1" = info ] && ${recordDaemon()}`);
    expect(await start("exit 0").status).toBe(1);
    expect(await isDaemonRunning()).toBe(false);
  });

  test.for([
    { signal: "SIGINT", target: "its process group", expected: 130 },
    { signal: "SIGTERM", target: "its process", expected: 143 },
    { signal: "SIGHUP", target: "its process", expected: 129 },
  ])("stops the daemon that it started on $signal to $target", async ({ signal, target, expected }) => {
    const forever = `"${process.execPath}" -e "console.log(); setInterval(() => {}, 1000)"`;
    const { child, status } = start(`${recordDaemon()}; exec ${forever}`);
    await once(child.stdout, "data");
    process.kill(Number(child.pid) * (target === "its process" ? 1 : -1), signal);
    expect(await status).toBe(expected);
    expect(await isDaemonRunning()).toBe(false);
  });

  test("leaves the daemon running that an earlier `up` started", async () => {
    await writeFile(join(directory, "quorate-dockerd.pid"), `${daemon.pid}\n`);
    expect(await start("exit 0").status).toBe(0);
    expect(await isDaemonRunning()).toBe(true);
  });
});
