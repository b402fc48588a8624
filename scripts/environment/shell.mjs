// @ts-check
import { spawn } from "node:child_process";

/** A problem with the machine that the user has to fix. The message says how. */
export class EnvironmentError extends Error {}

/** Whether the run must have every prerequisite, instead of skipping the tests that lack one. See test/README.md. */
export const requiresAll = process.env["QUORATE_REQUIRE_ALL"] === "true";

/** Messages go to stderr: stdout carries the KEY=VALUE lines only. @param {string} message */
export function log(message) {
  process.stderr.write(`${message}\n`);
}

/**
 * Runs a program until it exits. A program that does not exist counts as failed.
 * @param {string} program
 * @param {readonly string[]} args
 * @param {{ timeoutMs?: number, show?: boolean, env?: NodeJS.ProcessEnv, cwd?: string }} [options] `show` passes its
 *   output on to stderr
 * @returns {Promise<{ ok: boolean, stdout: string, stderr: string }>}
 */
export function run(program, args, { timeoutMs, show = false, env = process.env, cwd = process.cwd() } = {}) {
  return new Promise((resolve) => {
    const child = spawn(program, args, { env, cwd, stdio: ["ignore", "pipe", "pipe"] });
    const timer = timeoutMs === undefined ? undefined : setTimeout(() => child.kill("SIGKILL"), timeoutMs);
    let stdout = "";
    let stderr = "";
    child.stdout.on("data", (chunk) => {
      stdout += chunk;
      if (show) process.stderr.write(chunk);
    });
    child.stderr.on("data", (chunk) => {
      stderr += chunk;
      if (show) process.stderr.write(chunk);
    });
    const finish = (/** @type {boolean} */ ok) => {
      clearTimeout(timer);
      resolve({ ok, stdout, stderr });
    };
    child.on("error", (error) => {
      stderr += error.message;
      finish(false);
    });
    child.on("close", (code) => finish(code === 0));
  });
}

/**
 * Polls until the condition holds.
 * @param {() => Promise<boolean>} condition
 * @param {number} timeoutMs
 * @returns {Promise<boolean>} false on timeout
 */
export async function until(condition, timeoutMs) {
  const deadline = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > deadline) return false;
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  return true;
}
