// @ts-check
import { spawn } from "node:child_process";
import { openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { installDocker } from "./packages.mjs";
import { EnvironmentError, log, run, until } from "./shell.mjs";

const logFile = join(tmpdir(), "quorate-dockerd.log");
/**
 * Records the daemon that `prepareDocker` started. A run with a file of its own cannot stop the daemon of another run.
 */
const pidFile = process.env["QUORATE_DOCKERD_PID_FILE"] ?? join(tmpdir(), "quorate-dockerd.pid");
const startTimeoutMs = 60_000;

async function dockerAnswers() {
  return (await run("docker", ["info"], { timeoutMs: 20_000 })).ok;
}

/** False for a zombie, which stays forever in a container without an init process. @param {string | number} pid */
function isDockerd(pid) {
  return /^\d+ \(dockerd\) [^Z]/.test(readIfPresent(`/proc/${pid}/stat`));
}

/** Starting a second dockerd would remove the bridge of the running one. */
function dockerdRuns() {
  return readdirSync("/proc").some((entry) => /^\d+$/.test(entry) && isDockerd(entry));
}

/** Resolves when Docker responds. Installs and starts Docker first if that is necessary and possible. */
export async function prepareDocker() {
  if (await dockerAnswers()) return;
  if (process.platform !== "linux")
    throw new EnvironmentError("Docker is not running: start Docker Desktop (`docker info` must work)");
  await installDocker();
  if (!dockerdRuns()) startDockerd();
  if (!(await until(dockerAnswers, startTimeoutMs))) {
    throw new EnvironmentError(
      `dockerd did not respond within ${startTimeoutMs / 1000} s; its log is ${logFile}:\n${lastLines(logFile)}`,
    );
  }
}

function startDockerd() {
  if (process.getuid?.() !== 0) throw new EnvironmentError("Docker is not running, and only root can start dockerd");
  log(`starting dockerd, log in ${logFile}`);
  const output = openSync(logFile, "a");
  const daemon = spawn("dockerd", [], { detached: true, stdio: ["ignore", output, output] });
  daemon.on("error", (error) => log(`dockerd: ${error.message}`));
  daemon.unref();
  if (daemon.pid !== undefined) writeFileSync(pidFile, `${daemon.pid}\n`);
}

/** Stops the dockerd that `prepareDocker` started, and no other. */
export async function stopDocker() {
  const pid = Number(readIfPresent(pidFile));
  if (!(pid > 0)) return;
  if (isDockerd(pid)) {
    log("stopping dockerd");
    process.kill(pid, "SIGTERM");
    if (!(await until(async () => !isDockerd(pid), 30_000))) log(`dockerd (${pid}) is still shutting down`);
  }
  rmSync(pidFile, { force: true });
}

/** @param {string} path */
function readIfPresent(path) {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** @param {string} path */
function lastLines(path) {
  return readIfPresent(path).trimEnd().split("\n").slice(-15).join("\n");
}
