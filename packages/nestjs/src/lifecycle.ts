import type { ModulesContainer } from "@nestjs/core";
import { type Client, InvalidArgumentError } from "@quorate/core";
import { timers } from "@quorate/core/internal";
import { componentsOf } from "./container.ts";
import { type Job, jobsOf } from "./jobs.ts";
import { RunningCalls } from "./running-calls.ts";
import type { LockRunner } from "./with-lock.ts";

/** Starts the jobs of one application, and shuts down in order: first the jobs, then the locks, then the client. */
export class Lifecycle {
  readonly #client: Client;
  readonly #locks: LockRunner;
  readonly #running = new RunningCalls();
  readonly #stop = new AbortController();
  #jobs: readonly Job[] | undefined;
  #remainingMs: number;
  #firstHook: unknown;
  #stopped: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  constructor(client: Client, locks: LockRunner, shutdownTimeoutMs: number) {
    this.#client = client;
    this.#locks = locks;
    this.#remainingMs = shutdownTimeoutMs;
  }

  /** Closes the client, unless Nest has created all providers: from then on, the application can be closed. */
  abandon(): void {
    if (this.#jobs === undefined) void this.#client.close();
  }

  /**
   * Finds and checks the decorated methods.
   *
   * @throws InvalidArgumentError, after it has closed the client
   */
  async discover(modules: ModulesContainer): Promise<void> {
    try {
      this.#jobs = componentsOf(modules).flatMap(({ instance, isSingleton }) => {
        if (isSingleton) this.#locks.attachTo(instance);
        const jobs = jobsOf(instance, this.#client);
        if (isSingleton || jobs[0] === undefined) return jobs;
        const message = `${jobs[0].name} runs in the background, so its class must be a singleton, got a class that is transient, is request-scoped or has a request-scoped dependency`;
        throw new InvalidArgumentError(message, { op: "QuorateModule" });
      });
    } catch (error) {
      await this.#client.close();
      throw error;
    }
  }

  start(): void {
    for (const job of this.#jobs ?? []) void this.#running.track(job.name, job.run(this.#stop.signal));
  }

  /**
   * Two hooks call this: one before the `onApplicationShutdown()` hooks of the application, and one after them. Nest 10 shuts modules down in the
   * order of initialization and later versions in reverse order, so the first caller stops the jobs and the other caller closes the client.
   */
  shutDown(hook: object): Promise<void> {
    this.#firstHook ??= hook;
    this.#stopped ??= this.#stopJobs();
    if (hook === this.#firstHook) return this.#stopped;
    this.#closed ??= this.#close();
    return this.#closed;
  }

  #stopJobs(): Promise<void> {
    this.#stop.abort();
    return this.#waitFor(this.#running);
  }

  async #close(): Promise<void> {
    this.#locks.abortWaiting();
    await this.#waitFor(this.#locks.calls);
    const names = [...this.#running.names, ...this.#locks.calls.names].join(", ");
    if (names !== "") this.#client.logger.warn(`closing the client after shutdownTimeoutMs; still running: ${names}`);
    await this.#client.close();
  }

  async #waitFor(calls: RunningCalls): Promise<void> {
    const startedAt = timers.performance.now();
    await calls.waitForAll(this.#remainingMs);
    this.#remainingMs = Math.max(0, this.#remainingMs - (timers.performance.now() - startedAt));
  }
}
