import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { onAbort } from "@quorate/core/internal";
import { TestRunner, vi } from "vitest";
import { call } from "../../../packages/quorate/test/support/call.ts";
import { type ProcessOptions, type Result, RunningProcess } from "../../support/process/running-process.ts";

export const bin: string = fileURLToPath(new URL("../../../packages/quorate/bin/quorate.js", import.meta.url));

export interface QuorateOptions extends ProcessOptions {
  readonly connect?: string;
}

/** Runs the built command in a child process. */
export class QuorateProcess extends RunningProcess {
  constructor(args: readonly string[], { connect, env = {}, ...options }: QuorateOptions = {}) {
    const given = connect === undefined ? {} : { QUORATE_CONNECT: connect };
    super(process.execPath, [bin, ...args], { ...options, env: { ...given, ...env } });
    this.#reportOnTimeout(args);
  }

  /** Vitest's own error for a timeout does not say which of a test's commands hangs, or what it waits for. */
  #reportOnTimeout(args: readonly string[]): void {
    const context = TestRunner.getCurrentTest()?.context;
    // Among concurrent tests, the current one may not be the caller.
    if (context === undefined || context.task.concurrent === true) return;
    const removeListener = onAbort(context.signal, () => {
      const pid = String(this.pid);
      const ps = spawnSync("ps", ["-o", "pid,stat,etime,time,wchan:24,args", "-p", pid, "--ppid", pid]);
      const state = [ps.stdout, `stdout: ${this.stdout.slice(-1000)}`, `stderr: ${this.stderr.slice(-1000)}`];
      context.onTestFailed(() => {
        throw new Error(`quorate ${args.join(" ")} was still running:\n${state.join("\n")}`);
      });
    });
    this.result.then(removeListener, removeListener);
  }
}

export function quorate(args: readonly string[], options?: QuorateOptions): Promise<Result> {
  return new QuorateProcess(args, options).result;
}

/** Runs a command with `--json`, expects it to succeed, and parses its output. */
export async function quorateJson<T>(args: readonly string[], options?: QuorateOptions): Promise<T> {
  return jsonOf(args, await quorate([...args, "--json"], options)) as T;
}

export interface CallOptions extends Pick<QuorateOptions, "env" | "input"> {
  readonly connect: string;
}

let lastCall: Promise<unknown> = Promise.resolve();

/**
 * Like `quorate()`, but runs in this process to avoid the startup cost. Calls are serialized, because they share
 * stdout. Do not use it for a command that spawns a child, whose output would not be captured. With `input`, it falls
 * back to a child process.
 */
export function called(args: readonly string[], { connect, env = {}, input }: CallOptions): Promise<Result> {
  if (input !== undefined) return quorate(args, { connect, env, input });
  const result = lastCall.then(async () => {
    try {
      for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
      return await call(args, { connectString: connect });
    } finally {
      vi.unstubAllEnvs();
    }
  });
  lastCall = result.catch(() => {});
  return result;
}

export async function calledJson<T>(args: readonly string[], options: CallOptions): Promise<T> {
  return jsonOf(args, await called([...args, "--json"], options)) as T;
}

function jsonOf(args: readonly string[], { status, stdout, stderr }: Result): unknown {
  if (status !== 0) throw new Error(`quorate ${args.join(" ")} exited with ${status}: ${stderr}`);
  return JSON.parse(stdout);
}
