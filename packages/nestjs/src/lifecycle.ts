import type { BeforeApplicationShutdown, OnApplicationShutdown, OnModuleDestroy } from "@nestjs/common";
import type { HttpAdapterHost, ModulesContainer } from "@nestjs/core";
import { type Client, type HttpServer, InvalidArgumentError } from "@quorate/core";
import { ClosingServer, holdsOf, listNames, pause, realTimers, timers, untilAborted } from "@quorate/core/internal";
import { componentsOf, transientsOf } from "./container.ts";
import { type Job, jobsOf, warnOfSharedPaths } from "./jobs.ts";
import type { LockRunner } from "./lock-runner.ts";
import { RunningCalls } from "./running-calls.ts";
import { attachRunner } from "./with-lock.ts";

/** How long a registered instance keeps serving after it is disabled, so that its callers notice. */
const maxDeregistrationMs = 5_000;
/** The time that a call gets even if `shutdownTimeoutMs` is used up: enough to acquire a free lock. */
const graceMs = 1_000;
/** Without a timeout, a lock that is older than this counts as held for the life of the process. */
const lifelongMs = 28_000;
/** Tests call `app.close()` in a hook that has 5 s, and may have left a lock held. */
const maxWaitWithoutSignalMs = 3_000;
/** How long a new connection has to send its request when the server closes. */
const firstRequestMs = 250;

/**
 * Starts the jobs of one application, and shuts down in order: drains the client, waits for the locks, closes the
 * client.
 */
export class Lifecycle {
  readonly #client: Client;
  readonly #locks: LockRunner;
  readonly #http: HttpAdapterHost;
  readonly #running = new RunningCalls();
  readonly #stop = new AbortController();
  readonly #serverClosed = new AbortController();
  #jobs: readonly Job[] | undefined;
  #remainingMs: number;
  #hasSignal = false;
  #closingServer: ClosingServer | undefined;
  #holdsTimeout: Promise<undefined> | undefined;
  #firstHooks: object | undefined;
  #drained: Promise<void> | undefined;
  #requestsEnded: Promise<void> | undefined;
  #closed: Promise<void> | undefined;

  constructor(client: Client, locks: LockRunner, shutdownTimeoutMs: number, http: HttpAdapterHost) {
    this.#http = http;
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
    // Several calls of a transient factory may have been in flight when the runner was created.
    for (const instance of transientsOf(modules)) attachRunner(instance, this.#locks);
    try {
      this.#jobs = componentsOf(modules).flatMap(({ instance, isSingleton }) => {
        const jobs = jobsOf(instance, this.#client);
        if (isSingleton || jobs[0] === undefined) return jobs;
        const message = `${jobs[0].name} runs in the background, so its class must be a singleton, got a class that is transient, is request-scoped or has a request-scoped dependency`;
        throw new InvalidArgumentError(message, { op: "QuorateModule" });
      });
      warnOfSharedPaths(this.#jobs, this.#client.logger);
    } catch (error) {
      await this.#client.close();
      throw error;
    }
  }

  start(): void {
    for (const job of this.#jobs ?? []) void this.#running.track(job.name, job.run(this.#stop.signal));
  }

  /**
   * Two modules have these hooks: in each phase, one runs before the hooks of the application, and the other after
   * them. Nest 10 shuts modules down in the order of initialization and later versions in reverse order, so the first
   * call decides which is which.
   */
  shutdownHooks(): OnModuleDestroy & BeforeApplicationShutdown & OnApplicationShutdown {
    const hooks = {
      onModuleDestroy: () => {
        this.#firstHooks ??= hooks;
        this.#drained ??= this.#drain();
        return this.#drained;
      },
      beforeApplicationShutdown: (signal?: string) => {
        this.#hasSignal ||= signal !== undefined;
        if (hooks === this.#firstHooks) return;
        // Nest closes the server next. close() needs timers, which a test may have stopped.
        if (this.#hasSignal) void this.#closingServer?.close(firstRequestMs);
        else this.#closingServer?.shortenKeepAlive();
        this.#requestsEnded = this.#limitRequests();
      },
      onApplicationShutdown: () => (hooks === this.#firstHooks ? this.#finishLockedCalls() : this.#close()),
    };
    return hooks;
  }

  async #drain(): Promise<void> {
    const timeoutMs = this.#remainingMs;
    holdsOf(this.#client).maxAgeMs = Number.isFinite(timeoutMs) ? timeoutMs : lifelongMs;
    const server: HttpServer | undefined = this.#http.httpAdapter?.getHttpServer();
    const close = (): Promise<void> => untilAborted(this.#serverClosed.signal);
    if (server?.prependListener !== undefined) this.#closingServer = new ClosingServer({ server, close });
    this.#locks.limitWaits(Math.max(timeoutMs, graceMs));
    const drained = this.#client.drain({ timeoutMs, minDurationMs: Math.min(maxDeregistrationMs, timeoutMs / 2) });
    // Also ends the backoff of a job that has failed.
    this.#stop.abort();
    await this.#spend(Promise.all([drained, this.#running.waitForAll(timeoutMs)]));
  }

  /**
   * Nest now waits for the requests in flight, without a timeout and without calling a hook. Ends those that are in a
   * locked method.
   */
  async #limitRequests(): Promise<void> {
    const { signal } = this.#serverClosed;
    await this.#spend(pause(Math.max(this.#remainingMs, graceMs), signal));
    if (signal.aborted) return;
    this.#locks.abortWaiting();
    await pause(graceMs, signal);
    if (signal.aborted || this.#locks.calls.names.length === 0) return;
    await this.#close();
    this.#locks.abandon();
  }

  /** The application closes its database in `onApplicationShutdown()`, so holders have to end before that. */
  async #finishLockedCalls(): Promise<void> {
    this.#serverClosed.abort();
    await this.#requestsEnded;
    const released = this.#limitHolds(holdsOf(this.#client).waitForCurrent(countdown(this.#remainingMs)));
    await this.#spend(this.#locks.finish(this.#remainingMs, graceMs));
    const methodsMs = this.#remainingMs;
    await this.#spend(released);
    // A timer may have called a locked method during that wait, which must not have used up the method's time.
    if (methodsMs > 0) await this.#spend(this.#locks.finish(methodsMs, graceMs));
  }

  #close(): Promise<void> {
    this.#closed ??= this.#closeClient();
    return this.#closed;
  }

  async #closeClient(): Promise<void> {
    await this.#spend(this.#locks.finish(this.#remainingMs));
    const holds = holdsOf(this.#client);
    await this.#limitHolds(holds.end(countdown(this.#remainingMs)));
    const held = listNames(await holds.end(() => 0));
    const names = [...this.#running.names, ...this.#locks.calls.names].join(", ");
    const left = `${names && ` after shutdownTimeoutMs; still running: ${names}`}${held && `; still held: ${held}`}`;
    if (left !== "") this.#client.logger.warn(`closing the client${left}`);
    await this.#client.close();
  }

  /** Without a signal, both waits for the holds share one limit. It runs in real time, because a test may stop the clock. */
  #limitHolds<T>(waiting: Promise<T>): Promise<T | undefined> {
    if (this.#hasSignal) return waiting;
    this.#holdsTimeout ??= new Promise((resolve) => {
      realTimers.setTimeout(() => resolve(undefined), maxWaitWithoutSignalMs).unref();
    });
    return Promise.race([waiting, this.#holdsTimeout]);
  }

  /** Counts the wait against `shutdownTimeoutMs`. The time in the application's own hooks does not count. */
  async #spend(waiting: Promise<unknown>): Promise<void> {
    const startedAt = timers.performance.now();
    await waiting;
    this.#remainingMs = Math.max(0, this.#remainingMs - (timers.performance.now() - startedAt));
  }
}

function countdown(ms: number): () => number {
  const end = timers.performance.now() + ms;
  return () => end - timers.performance.now();
}
