import { once } from "node:events";
import { createInterface, type Interface } from "node:readline";
import { PeerProcess } from "../../interop/support/peer-process.ts";
import { type Sample, sampleOf } from "../measure.ts";

/** A host's result for one run of a scenario. */
export interface Measured {
  readonly elapsedMs: number;
  /** User and system time of the whole process, and of its consumer processes. */
  readonly cpuMs: number;
  /** The time of a JVM's JIT compilers, including those of its consumer processes. */
  readonly jitMs?: number;
  /** The transactions that the servers committed, including failed writes. */
  readonly commits?: number;
  /** The latency of each operation. */
  readonly latenciesUs: readonly number[];
}

/**
 * A process with one client library, which runs one scenario at a time. It reads a line (scenario, servers, base path,
 * numbers), and writes a line of JSON ({@link Measured} or `error`). It exits at the end of its input.
 */
export class Host<Name extends string = string> implements AsyncDisposable {
  readonly name: Name;
  readonly #process: PeerProcess;
  readonly #lines: Interface;

  constructor(name: Name, command: string, args: readonly string[]) {
    this.name = name;
    this.#process = new PeerProcess(command, args);
    this.#lines = createInterface({ input: this.#process.stdout });
  }

  async measure(scenario: string, servers: string, base: string, numbers: readonly number[]): Promise<Sample> {
    const measured = await this.ask<Measured>(scenario, servers, base, ...numbers);
    const { elapsedMs, cpuMs, jitMs, commits, latenciesUs } = measured;
    return {
      ...sampleOf(Float64Array.from(latenciesUs), elapsedMs, cpuMs),
      ...(jitMs !== undefined && { jitShare: jitMs / elapsedMs }),
      ...(commits !== undefined && { commitsPerOp: commits / latenciesUs.length }),
    };
  }

  async ask<Result extends object>(...words: readonly (string | number)[]): Promise<Result> {
    const responded = once(this.#lines, "line") as Promise<[string]>;
    this.#process.stdin.write(`${words.join(" ")}\n`);
    const ended = this.#process.ended.then((failure): never => {
      throw new Error(`${this.name} ended: ${failure}\n${this.#process.errors}`);
    });
    const [line] = await Promise.race([responded, ended]);
    const response = JSON.parse(line) as Result & { readonly error?: string };
    if (response.error !== undefined) throw new Error(`${this.name}, ${words.join(" ")}: ${response.error}`);
    return response;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#process[Symbol.asyncDispose]();
  }
}
