// @ts-check
/**
 * Runs a command on a machine that may have nothing but Node.js: prepares what real ZooKeeper ensembles need, and runs
 * the command with it in the environment. However the command ends, removes its containers and stops the Docker daemon
 * if this run started it. See test/README.md.
 *
 *   node scripts/in-test-environment.mjs [--docker-only] <command> [argument]...
 */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { constants, tmpdir } from "node:os";
import { isAbsolute, join } from "node:path";

const upOptions = process.argv[2] === "--docker-only" ? ["--docker-only"] : [];
const [command, ...args] = process.argv.slice(2 + upOptions.length);
if (command === undefined) {
  console.error("usage: node scripts/in-test-environment.mjs [--docker-only] <command> [argument]...");
  process.exit(64);
}

/** The child that signals are forwarded to. @type {import("node:child_process").ChildProcess | undefined} */
let foreground;
let signalStatus = 0;
for (const signal of /** @type {const} */ (["SIGINT", "SIGTERM", "SIGHUP"])) {
  process.on(signal, () => {
    signalStatus = 128 + constants.signals[signal];
    // Ctrl-C reaches the whole process group, so the child has received it already.
    if (signal !== "SIGINT") foreground?.kill(signal);
  });
}

// Set before `up`, so that `down` can clean up after an `up` that failed.
const runId = randomUUID();
process.env["QUORATE_TEST_RUN"] ??= runId;
process.env["QUORATE_DOCKERD_PID_FILE"] ??= join(tmpdir(), `quorate-dockerd-${runId}.pid`);

/** @param {string} argument */
const quoteForCmd = (argument) => `"${argument.replace(/(\\*)("|$)/g, "$1$1$2$2")}"`;

/**
 * @param {string} program
 * @param {readonly string[]} programArgs
 * @param {{ stdout?: "pipe" | "inherit", detached?: boolean }} [options] `detached` shields the program from signals
 * @returns {Promise<{ exitCode: number, output: string }>}
 */
function run(program, programArgs, { stdout = "inherit", detached = false } = {}) {
  return new Promise((resolve, reject) => {
    /** @type {import("node:child_process").SpawnOptions} */
    const options = { stdio: ["ignore", stdout, "inherit"], detached, windowsHide: detached };
    // On Windows, npm and the commands of packages are .cmd files, which only the shell can start.
    const child =
      process.platform === "win32" && !isAbsolute(program)
        ? spawn([program, ...programArgs.map(quoteForCmd)].join(" "), { ...options, shell: true })
        : spawn(program, programArgs, options);
    foreground = detached ? undefined : child;
    let output = "";
    child.stdout?.on("data", (chunk) => {
      output += chunk;
    });
    child.on("error", reject);
    child.on("close", (code) => resolve({ exitCode: code ?? 1, output }));
  });
}

const environmentScript = "scripts/test-environment.mjs";
let exitCode = 0;
try {
  const up = await run(process.execPath, [environmentScript, "up", ...upOptions], { stdout: "pipe" });
  for (const [, name = "", value] of up.output.matchAll(/^(\w+)=(.*)$/gm)) process.env[name] = value;
  exitCode = signalStatus || up.exitCode || (await run(command, args)).exitCode;
} finally {
  const down = await run(process.execPath, [environmentScript, "down", "--stop-docker"], { detached: true });
  process.exitCode = signalStatus || exitCode || down.exitCode;
}
