// @ts-check
import { EventEmitter } from "node:events";
import { ThreadsPoolWorker } from "vitest/node";

/** A thread that uses this much CPU time without a message is in an endless loop, which no timeout can interrupt. */
const maxSilentCpuMs = 15_000;
/** Limits what failed tests can leave behind in a thread. */
const maxRuns = 200;

/**
 * A worker of vitest's pool that keeps its thread for the next run. Starting a thread and compiling the sources takes
 * far longer than the tests of most mutants.
 */
export class ReusedWorker extends EventEmitter {
  name = "reused";
  isInEndlessLoop = false;
  #options;
  /** @type {ThreadsPoolWorker | undefined} */
  #thread;
  #runs = 0;
  #cpuAtLastMessage = process.cpuUsage();
  /** @type {NodeJS.Timeout | undefined} */
  #watchdog;

  /** @param {import("vitest/node").PoolOptions} options */
  constructor(options) {
    super();
    this.#options = options;
  }

  async start() {
    this.removeAllListeners();
    if (this.#runs >= maxRuns) await this.discardThread();
    this.#runs++;
    if (this.#thread !== undefined) return;
    const thread = new ThreadsPoolWorker(this.#options);
    this.#thread = thread;
    await thread.start();
    thread.on("error", (error) => this.emit("error", error));
    thread.on("message", (message) => {
      this.#cpuAtLastMessage = process.cpuUsage();
      if (message.type === "testfileFinished") clearInterval(this.#watchdog);
      if (this.#thread === thread) this.emit("message", message);
    });
  }

  /** @param {import("vitest/node").WorkerRequest} request */
  send(request) {
    /** @param {string} type */
    const respond = (type) => void this.emit("message", { type, __vitest_worker_response__: true });
    if (request.type === "start" && this.#runs > 1) return respond("started");
    if (request.type === "stop") return respond("stopped");
    if (request.type === "run") {
      // The thread has the configuration of its first run, with that run's filter and timeouts.
      Object.assign(request.context, { config: this.#options.project.serializedConfig });
      this.#watchForEndlessLoop();
    }
    this.#thread?.send(request);
  }

  async stop() {}

  /** @param {unknown} data */
  deserialize(data) {
    return data;
  }

  async discardThread() {
    const thread = this.#thread;
    this.#thread = undefined;
    this.#runs = 0;
    this.isInEndlessLoop = false;
    clearInterval(this.#watchdog);
    await thread?.stop();
  }

  #watchForEndlessLoop() {
    this.#cpuAtLastMessage = process.cpuUsage();
    this.#watchdog = setInterval(() => {
      if (process.cpuUsage(this.#cpuAtLastMessage).user / 1000 < maxSilentCpuMs) return;
      this.isInEndlessLoop = true;
      this.emit("error", new Error("the tests are in an endless loop"));
    }, 500);
  }
}
