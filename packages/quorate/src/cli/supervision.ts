import { spawn } from "node:child_process";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import { CommandError, ExitStatus } from "./exit-status.ts";
import type { ProcessId } from "./job.ts";
import type { SupervisorMessage, SupervisorSetup } from "./supervisor.ts";

const supervisorFile = fileURLToPath(new URL(`supervisor${extname(import.meta.url)}`, import.meta.url));

const reportIntervalMs = 250;
/** While this process runs, it stops the job itself. So the supervisor always waits for the next report. */
const minRemainingMs = 2 * reportIntervalMs;

/** The pipe to a job's supervisor. Disposal ends the supervisor, and leaves the job's remaining processes running. */
export interface Supervision extends AsyncDisposable {
  /** Whether the supervisor has sent SIGTERM to the job. */
  readonly hasExpired: boolean;
  /** Identifies the child, and starts to report the lease's remaining time. */
  started(child: ProcessId, remainingMs: () => number): void;
  /** Reports that the job has received SIGTERM, which leaves only SIGKILL to the supervisor. */
  terminated(): void;
}

/**
 * Starts the supervisor of a job, without waiting for it: the pipe keeps the messages until it reads them.
 *
 * @param onExpired called if the supervisor has sent SIGTERM to the job, at the latest during disposal
 * @throws CommandError if no process can be started
 */
export function startSupervisor(setup: SupervisorSetup, onExpired: () => void): Supervision {
  const supervisor = spawn(process.execPath, [supervisorFile, JSON.stringify(setup)], {
    // In its own session, it is out of reach of the terminal, and of a signal to this process group.
    detached: true,
    stdio: ["pipe", "pipe", "ignore"],
    cwd: "/",
    env: supervisorEnvironment(),
  }).on("error", () => {});
  if (supervisor.pid === undefined) {
    const message = `cannot start ${process.execPath} to supervise the command; check that it exists, and the limits on processes and open files`;
    throw new CommandError(message, ExitStatus.notRun);
  }
  const closed = new Promise((resolve) => supervisor.once("close", resolve));
  supervisor.stdin.on("error", () => {});
  let hasExpired = false;
  supervisor.stdout.once("data", () => {
    hasExpired = true;
    onExpired();
  });
  const send = (message: SupervisorMessage): void => void supervisor.stdin.write(`${JSON.stringify(message)}\n`);
  let reports: NodeJS.Timeout | undefined;
  return {
    get hasExpired() {
      return hasExpired;
    },
    started({ pid, startTicks }, remainingMs) {
      const report = (): void => send({ kind: "held", remainingMs: Math.max(remainingMs(), minRemainingMs) });
      send({ kind: "started", child: { pid, startTicks } });
      report();
      reports = setInterval(report, reportIntervalMs);
    },
    terminated() {
      clearInterval(reports);
      send({ kind: "terminated" });
    },
    async [Symbol.asyncDispose]() {
      clearInterval(reports);
      // A message would have to wait for the supervisor's start, which takes longer than a short job.
      supervisor.kill("SIGKILL");
      await closed;
    },
  };
}

/** The user's options may load an agent or wait for a debugger, and extra CAs slow the start. */
function supervisorEnvironment(): NodeJS.ProcessEnv {
  const { NODE_OPTIONS, NODE_EXTRA_CA_CERTS: _, ...env } = process.env;
  // Yarn's Plug'n'Play keeps the program in an archive, which only the loader in these options can read.
  return "pnp" in process.versions ? { ...env, NODE_OPTIONS } : env;
}
