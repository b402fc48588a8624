import { execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import type { LogEntry } from "../log.ts";

export type PodEntry = LogEntry & { readonly pod: string };

/** A temporary namespace, and the logs of its pods. Disposing deletes it. */
export class Namespace implements AsyncDisposable {
  readonly name: string = `quorate-scenarios-${randomUUID().slice(0, 8)}`;
  readonly #scope: readonly string[];
  readonly #signal: AbortSignal;
  readonly #entries: PodEntry[] = [];
  readonly #logReaders = new Map<string, { kill(): void }>();

  private constructor(context: string, signal: AbortSignal) {
    this.#scope = [`--context=${context}`, `--namespace=${this.name}`];
    this.#signal = signal;
  }

  static async create(context: string, signal: AbortSignal): Promise<Namespace> {
    const namespace = new Namespace(context, signal);
    await namespace.kubectl(`create namespace ${namespace.name}`);
    return namespace;
  }

  /** Splits `command` at its spaces, and passes `rest` unchanged. */
  kubectl(command: string, ...rest: string[]): Promise<string> {
    return this.#run([...command.split(" "), ...rest], this.#signal);
  }

  /** Returns a field, such as `.metadata.name`, of each pod that has the label. */
  async pods(label: string, field: string): Promise<string[]> {
    return (await this.kubectl(`get pods -l ${label} -o jsonpath={.items[*]${field}}`)).match(/\S+/g) ?? [];
  }

  /** Waits until exactly `count` pods of the app exist and are ready. */
  async ready(app: string, count: number): Promise<void> {
    await this.until(`${count} ready pods of ${app}`, async () => {
      const states = await this.pods(`app=${app}`, ".status.containerStatuses[0].ready");
      return states.length === count && !states.includes("false");
    });
  }

  /** Streams the logs of the app's current containers, because a pod's log is deleted with it. */
  async collectLogs(app: string): Promise<void> {
    for (const pod of await this.pods(`app=${app}`, ".metadata.name")) {
      const container = await this.kubectl(`get pod ${pod} -o jsonpath={.status.containerStatuses[0].containerID}`);
      if (this.#logReaders.has(container)) continue;
      const reader = spawn("kubectl", [...this.#scope, "logs", "-f", pod], { stdio: ["ignore", "pipe", "inherit"] });
      this.#logReaders.set(container, reader);
      createInterface(reader.stdout).on("line", (line) => {
        if (/^\{"time".*\}$/.test(line)) this.#entries.push({ ...(JSON.parse(line) as LogEntry), pod });
      });
    }
  }

  /** Returns the collected entries of one event, oldest first. */
  logged(event: LogEntry["event"], since = 0): PodEntry[] {
    return this.#entries
      .filter((entry) => entry.event === event && entry.time >= since)
      .sort((a, b) => a.time - b.time);
  }

  pause(ms: number): Promise<void> {
    return pause(ms, undefined, { signal: this.#signal });
  }

  /** Polls for about five minutes until `check` returns a truthy value. */
  async until<T>(expected: string, check: () => T | Promise<T>): Promise<NonNullable<T>> {
    for (let attempt = 0; attempt < 300; attempt++) {
      const result = await check();
      if (result) return result;
      await this.pause(1_000);
    }
    throw new Error(`timed out waiting for ${expected}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const reader of this.#logReaders.values()) reader.kill();
    console.log(await this.#run(["delete", "namespace", this.name]));
  }

  async #run(args: readonly string[], signal?: AbortSignal): Promise<string> {
    const { stdout } = await promisify(execFile)("kubectl", [...this.#scope, ...args], { signal, timeout: 600_000 });
    return stdout.trim();
  }
}
