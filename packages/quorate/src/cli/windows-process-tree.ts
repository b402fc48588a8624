import { type ChildProcess, spawnSync } from "node:child_process";
import { join } from "node:path";
import { pause } from "@quorate/core/internal";
import { messageOf } from "./output.ts";

const pollIntervalMs = 20;
const toolTimeoutMs = 10_000;

/**
 * Terminates a running child and its descendants on Windows, which has no process groups. The termination is
 * synchronous, so that it also works in an `exit` listener. A failure is reported on stderr.
 *
 * The libraries for this fall short. Under Wine 8, whose taskkill lacks /T, tree-kill 1.2.2, fkill 10.0.3 and kill-sync 1.0.4 end no
 * process, execa 10.2.1 ends only the child, and pidtree 1.0.0 finds no process. Of these, only kill-sync is
 * synchronous, and it does not wait for the processes to exit.
 *
 * @returns a promise that resolves when every process that was found has exited, even one that could not be terminated
 */
export async function killProcessTree(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const pids = new Set([child.pid]);
  try {
    if (!taskkill(child.pid, pids)) killListedTree(pids);
  } catch (error) {
    process.stderr.write(`quorate: cannot stop all processes of the command: ${messageOf(error)}\n`);
    child.kill("SIGKILL");
  }
  for (let left = [...pids].filter(isRunning); left.length > 0; left = left.filter(isRunning)) {
    await pause(pollIntervalMs);
  }
}

/** Adds the processes of the tree to `pids`. @returns false if taskkill lacks /T, as it does in Wine */
function taskkill(root: number, pids: Set<number>): boolean {
  const { status, stdout, stderr } = runTool("taskkill.exe", ["/pid", String(root), "/T", "/F"]);
  if (status !== 0 && !/\/T\b/i.test(runTool("taskkill.exe", ["/?"]).stdout)) return false;
  // The messages are localized. Their only numbers are the pids of each process and of its parent.
  for (const pid of numbersIn(`${stdout} ${stderr}`)) if (pid !== process.pid) pids.add(pid);
  // taskkill also fails if a process has just exited by itself.
  if (status !== 0 && [...pids].some(isRunning)) throw new Error(stderr.trim());
  return true;
}

/** Adds the descendants of `pids` to it and terminates them all, until a listing shows no new descendant. */
function killListedTree(pids: Set<number>): void {
  const killed = new Set<number>();
  for (;;) {
    const { status, stdout } = runTool("wbem/wmic.exe", ["process", "get", "ParentProcessId,ProcessId"], "utf16le");
    if (status !== 0) throw new Error(`wmic exited with ${status}`);
    const rows = stdout.split("\n").map(numbersIn);
    // The rows are in order of creation. A row before its parent's belongs to an earlier process with the same pid.
    for (const [index, [parent = -1, pid = -1]] of rows.entries()) {
      if (pids.has(parent) && rows.findIndex((row) => row[1] === parent) < index) pids.add(pid);
    }
    if (killed.size === pids.size) return;
    for (const pid of [...pids].filter((found) => !killed.has(found))) {
      killed.add(pid);
      try {
        process.kill(pid, "SIGKILL");
      } catch (error) {
        if (isRunning(pid)) process.stderr.write(`quorate: cannot stop process ${pid}: ${messageOf(error)}\n`);
      }
    }
  }
}

/** Runs a system tool by its full path, because Windows would search the current directory first. */
function runTool(name: string, args: readonly string[], encoding: BufferEncoding = "utf8") {
  const file = join(process.env["SystemRoot"] ?? "C:\\Windows", "System32", name);
  const result = spawnSync(file, args, { encoding, timeout: toolTimeoutMs, windowsHide: true });
  if (result.error !== undefined) throw result.error;
  return result;
}

function numbersIn(text: string): number[] {
  return (text.match(/\d+/g) ?? []).map(Number);
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}
