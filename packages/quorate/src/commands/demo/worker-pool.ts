import { type ChildProcess, fork } from "node:child_process";
import { extname } from "node:path";
import { fileURLToPath } from "node:url";
import type { WorkerEvent, WorkerSetup } from "./events.ts";

const workerFile = fileURLToPath(new URL(`worker${extname(import.meta.url)}`, import.meta.url));

/** The state of a worker, as reported by its messages. */
export interface DemoWorker {
  readonly name: string;
  readonly pid: number;
  lock: "starts" | "waits" | "holds" | "-";
  token: string;
  leads: boolean;
  greeting: string;
  end: "killed" | "ended" | undefined;
}

type Listener = (worker: DemoWorker, event: WorkerEvent) => void;

/** Starts, tracks and stops the worker processes. */
export class WorkerPool {
  readonly workers: DemoWorker[] = [];
  readonly #children = new Map<DemoWorker, ChildProcess>();
  readonly #setup: Omit<WorkerSetup, "name" | "port">;
  readonly #listener: Listener;

  constructor(setup: Omit<WorkerSetup, "name" | "port">, listener: Listener) {
    this.#setup = setup;
    this.#listener = listener;
  }

  get alive(): readonly DemoWorker[] {
    return this.workers.filter(({ end }) => end === undefined);
  }

  get leader(): DemoWorker | undefined {
    return this.alive.find(({ leads }) => leads);
  }

  start(name: string): DemoWorker {
    // A worker reads the credential files itself, and one of them may be /dev/stdin.
    const child = fork(workerFile, [], { stdio: ["inherit", "ignore", "inherit", "ipc"] });
    const blank = { lock: "starts", token: "", leads: false, greeting: "", end: undefined } as const;
    const worker: DemoWorker = { name, pid: child.pid ?? 0, ...blank };
    this.workers.push(worker);
    this.#children.set(worker, child);
    child.on("message", (event: WorkerEvent) => {
      // Messages sent before the worker was killed may still arrive.
      if (worker.end !== undefined) return;
      applyEvent(worker, event);
      this.#listener(worker, event);
    });
    child.on("exit", (code) => {
      if (worker.end !== undefined) return;
      worker.end = "ended";
      this.#listener(worker, { type: "failed", message: `exited with status ${code ?? "none"}` });
    });
    child.send({ ...this.#setup, name, port: 8000 + this.workers.length } satisfies WorkerSetup);
    return worker;
  }

  kill(worker: DemoWorker): void {
    markStopped(worker, "killed");
    this.#children.get(worker)?.kill("SIGKILL");
  }

  /** Sends SIGTERM and waits for the worker to exit. */
  async stop(worker: DemoWorker): Promise<void> {
    const child = this.#children.get(worker);
    markStopped(worker, worker.end ?? "ended");
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    await new Promise<void>((resolve) => {
      child.once("exit", () => resolve());
      const timer = setTimeout(() => child.kill("SIGKILL"), 5000);
      timer.unref();
      child.kill("SIGTERM");
    });
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.workers.map((worker) => this.stop(worker)));
  }
}

function markStopped(worker: DemoWorker, end: "killed" | "ended"): void {
  worker.end = end;
  worker.lock = "-";
  worker.leads = false;
}

function applyEvent(worker: DemoWorker, event: WorkerEvent): void {
  switch (event.type) {
    case "waiting":
      worker.lock = "waits";
      break;
    case "holding":
      worker.lock = "holds";
      worker.token = event.token;
      break;
    case "released":
      worker.lock = "-";
      break;
    case "leading":
    case "following":
      worker.leads = event.type === "leading";
      break;
    case "configured":
      worker.greeting = event.greeting;
      break;
    case "ready":
    case "failed":
      break;
  }
}
