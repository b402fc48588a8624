import { execFile } from "node:child_process";
import { readdir, readFile } from "node:fs/promises";
import { promisify } from "node:util";
import { AbortedError, TimeoutError } from "@quorate/core";
import { realTimers } from "@quorate/core/internal";

export interface WaitOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

const pollIntervalMs = 50;

/**
 * Polls until `check` returns a result.
 *
 * @throws TimeoutError with `describe()` after `timeoutMs`; AbortedError if `signal` aborts; any error of `check`
 */
export async function waitFor<T>(
  check: () => Promise<T | undefined>,
  describe: () => string,
  { timeoutMs, signal }: WaitOptions,
): Promise<T> {
  const deadlineMs = realTimers.performance.now() + timeoutMs;
  for (;;) {
    throwIfAborted(signal);
    const result = await check();
    if (result !== undefined) return result;
    if (realTimers.performance.now() >= deadlineMs) throw new TimeoutError(`${describe()} after ${timeoutMs} ms`);
    await pause(pollIntervalMs);
  }
}

/** @throws AbortedError */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw new AbortedError("aborted by the caller", { cause: signal.reason });
}

function pause(durationMs: number): Promise<void> {
  return new Promise((resolve) => {
    realTimers.setTimeout(resolve, durationMs);
  });
}

const stopTimeoutMs = 10_000;

/**
 * Waits until a process has stopped after SIGSTOP. The signal stops its threads one by one, so a thread may still
 * respond to a request after it was sent.
 *
 * @throws TimeoutError after 10 s
 */
export async function waitUntilStopped(pid: number): Promise<void> {
  const hasStopped = async (): Promise<true | undefined> => ((await isStopped(pid)) ? true : undefined);
  await waitFor(hasStopped, () => `process ${pid} has not stopped`, { timeoutMs: stopTimeoutMs });
}

/** Also true for a process that has ended. */
async function isStopped(pid: number): Promise<boolean> {
  const states = await (process.platform === "linux" ? threadStates(pid) : processState(pid));
  return states.every((state) => /^[TtZX]/.test(state));
}

async function threadStates(pid: number): Promise<readonly string[]> {
  const threads = await readdir(`/proc/${pid}/task`).catch(() => []);
  const stats = threads.map((thread) => readFile(`/proc/${pid}/task/${thread}/stat`, "utf8").catch(() => ""));
  // The state follows the program's name, which is in parentheses and may contain parentheses itself.
  return (await Promise.all(stats)).filter((stat) => stat !== "").map((stat) => stat.slice(stat.lastIndexOf(")") + 2));
}

async function processState(pid: number): Promise<readonly string[]> {
  const { stdout } = await promisify(execFile)("ps", ["-o", "state=", "-p", String(pid)]).catch(() => ({ stdout: "" }));
  return stdout.trim() === "" ? [] : [stdout.trim()];
}
