import { type ChildProcess, type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { execPath } from "node:process";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { inject } from "vitest";
import { bundled } from "../../support/process/bundled.ts";

/** A child process that runs a file in `workers/` with the suite's driver, and prints its reports as JSON lines. */
export class Worker<Report> implements AsyncDisposable {
  readonly reports: Report[] = [];
  readonly #child: ChildProcess;
  /** Resolves when the process exits with status 0; otherwise rejects with its stderr. */
  readonly ended: Promise<void>;

  static async start<Report>(file: string, args: readonly string[], connectString: string): Promise<Worker<Report>> {
    const path = await bundled(new URL(`../workers/${file}`, import.meta.url));
    const env = { ...process.env, QUORATE_CONNECT: connectString, QUORATE_TEST_DRIVER: inject("driver") };
    return new Worker<Report>(file, spawn(execPath, [path, ...args], { env, stdio: ["ignore", "pipe", "pipe"] }));
  }

  private constructor(file: string, child: ChildProcessByStdio<null, Readable, Readable>) {
    createInterface(child.stdout).on("line", (line) => this.reports.push(JSON.parse(line) as Report));
    this.#child = child;
    this.ended = Promise.all([once(child, "close"), text(child.stderr)]).then(([[status, signal], errors]) => {
      if (status !== 0) throw new Error(`${file} ended with ${status ?? signal}: ${errors}`);
    });
    this.ended.catch(() => {});
  }

  /** Waits for `other`, but rejects if the process exits first (with its stderr if it failed). */
  async outlives<T>(other: Promise<T>): Promise<T> {
    const end = this.ended.then((): never => {
      throw new Error("the process exited too early");
    });
    return Promise.race([other, end]);
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Suspends the process with SIGSTOP until `thaw()`. */
  freeze(): void {
    this.signal("SIGSTOP");
  }

  thaw(): void {
    this.signal("SIGCONT");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.signal("SIGKILL");
    await this.ended.catch(() => {});
  }
}
