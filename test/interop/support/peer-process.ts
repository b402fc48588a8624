import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Readable, Writable } from "node:stream";

/** Closing many sessions can be slow. */
const endBoundMs = 60_000;

/** A process of another client. It exits at the end of its input, so it never outlives the tests. */
export class PeerProcess implements AsyncDisposable {
  readonly stdin: Writable;
  readonly stdout: Readable;
  /** Resolves when the process exits: with a description of the failure, or with undefined. */
  readonly ended: Promise<string | undefined>;
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  #errors = "";

  constructor(command: string, args: readonly string[]) {
    this.#child = spawn(command, args, { stdio: ["pipe", "pipe", "pipe"] });
    this.stdin = this.#child.stdin;
    this.stdout = this.#child.stdout;
    // `ended` reports a crashed peer.
    this.stdin.on("error", () => {});
    this.#child.stderr.setEncoding("utf8").on("data", (chunk: string) => {
      this.#errors += chunk;
    });
    this.ended = new Promise((resolve) => {
      this.#child.on("error", (error) => resolve(String(error)));
      this.#child.on("close", (code, signal) =>
        resolve(code === 0 ? undefined : `${command} ended with ${signal ?? `status ${code}`}`),
      );
    });
  }

  /** The process's stderr so far. */
  get errors(): string {
    return this.#errors;
  }

  /** Closes stdin and waits for the process to exit. Kills it after a timeout. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.stdin.end();
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), endBoundMs);
    const failure = await this.ended;
    clearTimeout(timer);
    if (failure !== undefined) throw new Error(`${failure}\n${this.#errors}`);
  }
}
