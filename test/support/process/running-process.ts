import { type ChildProcess, spawn } from "node:child_process";
import { eventually } from "../eventually.ts";

export interface Result {
  /** The exit status, or the name of the signal that ended the process. */
  readonly status: number | NodeJS.Signals;
  readonly stdout: string;
  readonly stderr: string;
}

export interface ProcessOptions {
  /** Additional environment variables. Inherited variables that configure Quorate, colours or CAs are removed. */
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string | Uint8Array;
  /** Leaves stdin open for `type()`. */
  readonly isTypedTo?: boolean;
  readonly cwd?: string;
}

/** A program under test, in a process of its own. Disposing kills it. */
export class RunningProcess implements AsyncDisposable {
  readonly result: Promise<Result>;
  readonly #child: ChildProcess;
  #stdout = "";
  #stderr = "";

  constructor(program: string, args: readonly string[], { env = {}, input, isTypedTo, cwd }: ProcessOptions = {}) {
    // The machine's own settings must not affect the program. Loading extra CAs also triples the start time of Node.js 20.
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(QUORATE_(?!TEST_RUN)|NO_COLOR|FORCE_COLOR|NODE_EXTRA_CA_CERTS)/.test(name),
    );
    this.#child = spawn(program, args, {
      env: { ...Object.fromEntries(inherited), ...env },
      stdio: ["pipe", "pipe", "pipe"],
      ...(cwd === undefined ? {} : { cwd }),
    });
    this.#child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.#stdout += text;
    });
    this.#child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      this.#stderr += text;
    });
    this.#child.stdin?.on("error", () => {});
    if (isTypedTo !== true) this.#child.stdin?.end(input);
    this.result = new Promise((resolve, reject) => {
      this.#child.once("error", reject);
      this.#child.once("close", (code, signal) => {
        resolve({ status: signal ?? code ?? -1, stdout: this.#stdout, stderr: this.#stderr });
      });
    });
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get stdout(): string {
    return this.#stdout;
  }

  get stderr(): string {
    return this.#stderr;
  }

  /** Resolves when the process has printed this. */
  async waitForOutput(text: string | RegExp): Promise<void> {
    await eventually(() => {
      const all = `${this.#stdout}\n${this.#stderr}`;
      if (typeof text === "string" ? all.includes(text) : text.test(all)) return true;
      throw new Error(`expected the output to contain ${String(text)}, got:\n${all}`);
    });
  }

  type(text: string): void {
    this.#child.stdin?.write(text);
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Closes the read end of stdout, as `head` does after its last line. */
  stopReading(): void {
    this.#child.stdout?.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.result;
  }
}
