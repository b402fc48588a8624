import { spawn } from "node:child_process";
import { execArgv, execPath } from "node:process";
import { createInterface } from "node:readline";
import type { Writable } from "node:stream";
import { fileURLToPath } from "node:url";

/**
 * A child process that consumes a queue until the end of its input. It writes a line with each item that it receives,
 * and responds to each line of input with `cpu <ms>`. `../java/CuratorConsumer.java` does the same for Curator.
 */
export class ConsumerProcess {
  onItem: (item: number) => void = () => {};
  #onCpu: (cpuMs: number) => void = () => {};
  readonly #input: Writable;

  /** @param args the servers, the queue's path, the index of the session, the concurrency, and 1 for `run()` */
  constructor(args: readonly (string | number)[]) {
    const module = fileURLToPath(new URL("quorate-consumer.ts", import.meta.url));
    const child = spawn(execPath, [...execArgv, module, ...args.map(String)], { stdio: ["pipe", "pipe", "inherit"] });
    this.#input = child.stdin;
    child.on("exit", (code, signal) => {
      throw new Error(`a consumer process ended with ${signal ?? `status ${code}`}`);
    });
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (line.startsWith("cpu ")) this.#onCpu(Number(line.slice("cpu ".length)));
      else this.onItem(Number(line));
    });
  }

  /** The process's CPU time so far. The first call also waits until the process is connected. */
  cpuMs(): Promise<number> {
    this.#input.write("\n");
    return new Promise((resolve) => {
      this.#onCpu = resolve;
    });
  }
}
