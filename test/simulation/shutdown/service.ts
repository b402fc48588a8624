import { EventEmitter } from "node:events";
import { type Client, connect, type HttpApp, QuorateError } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { Queue } from "@quorate/sync";
import { simulate, type World } from "@quorate/testing/simulation";
import { expect } from "vitest";
import { type AnyLease } from "../../support/any-lease.ts";
import { testLogger } from "../../support/logger.ts";
import { sleep } from "../../support/sleep.ts";
import { runs } from "../support/runs.ts";

/** A kind of work that `shutdown()` can meet. */
export interface Work {
  /** The most virtual time that the call may take. */
  readonly maxMs: number;
  readonly start: (service: Service) => unknown;
  /** The time between the start and the call. Default 500. */
  readonly afterMs?: number;
  readonly timeoutMs?: number;
  /** Whether the program stops its loops and timers before the call. */
  readonly stopsLoops?: boolean;
  /** Matches the shutdown's warnings. Default: there are none. */
  readonly warns?: RegExp;
  /** What goes wrong, where the manual states a limit. */
  readonly faults?: readonly Fault[];
  /** Runs after the call. */
  readonly check?: (service: Service) => unknown;
}

type Fault = "cut" | "pool closed" | "rejected during a critical section";
type Ensemble = ReturnType<World["ensemble"]>;
export type Section = (lease: AnyLease) => Promise<void>;

/** A process that does the work, and records what happens to its critical sections. */
export class Service {
  readonly ensemble: Ensemble;
  readonly client: Client;
  /** The client of another process. */
  readonly other: Client;
  readonly faults = new Set<Fault>();
  readonly errors: unknown[] = [];
  pendingCalls = 0;
  finishedSections = 0;
  isPoolClosed = false;
  readonly #work: Work;
  readonly #httpServers: HttpApp[] = [];
  #runningSections = 0;
  #shutdownMs: Promise<number> | undefined;

  constructor(work: Work, ensemble: Ensemble, client: Client, other: Client) {
    this.#work = work;
    this.ensemble = ensemble;
    this.client = client;
    this.other = other;
  }

  mutex(path = "/a"): Mutex {
    return new Mutex(this.client, path);
  }

  async queueOf(items: number): Promise<Queue> {
    const queue = new Queue(this.client, "/q");
    await queue.putMany(Array.from({ length: items }, (_, index) => index));
    return queue;
  }

  /** A critical section that takes this long, then makes the nested call, and needs its lease and the pool to the end. */
  section(durationMs: number, nested?: () => unknown): Section {
    return async (lease) => {
      this.#runningSections++;
      try {
        await sleep(durationMs);
        await nested?.();
        lease.assertHeld();
        this.finishedSections++;
        if (this.isPoolClosed) this.faults.add("pool closed");
      } catch (error) {
        this.faults.add("cut");
        throw error;
      } finally {
        this.#runningSections--;
      }
    };
  }

  spawn(call: Promise<unknown>): void {
    this.pendingCalls++;
    void call
      .catch((error: unknown) => {
        this.errors.push(error);
        if (this.#runningSections > 0 && this.client.state !== "closed") {
          this.faults.add("rejected during a critical section");
        }
      })
      .finally(() => this.pendingCalls--);
  }

  /** Starts concurrent loops, each of which ends at its first error. */
  loops(count: number, step: (loop: number) => Promise<unknown>): void {
    const run = async (loop: number): Promise<void> => {
      while (!this.#isStopped) await step(loop);
    };
    for (let loop = 0; loop < count; loop++) this.spawn(run(loop));
  }

  every(intervalMs: number, step: (tick: number) => Promise<unknown>): void {
    let tick = 0;
    const timer = setInterval(() => {
      if (this.#isStopped || this.client.state === "closed") clearInterval(timer);
      else this.spawn(step(tick++));
    }, intervalMs);
  }

  /** Adds an application like Fastify's: it waits for its last request, and then runs a hook. */
  serve(onClose: () => unknown, lastRequest: () => Promise<unknown> = async () => {}): void {
    const server = Object.assign(new EventEmitter(), {
      listening: true,
      closeAllConnections() {},
      close(done: () => void) {
        server.listening = false;
        server.closeAllConnections = done;
        lastRequest().then(done, done);
      },
    });
    this.#httpServers.push({ server, close: () => new Promise<void>((done) => server.close(done)).then(onClose) });
  }

  readonly closePool = (): Promise<void> => {
    this.isPoolClosed = true;
    return sleep(100);
  };

  /** @returns the duration of the first call */
  shutdown(): Promise<number> {
    const startedAt = performance.now();
    const options = { httpServers: this.#httpServers, timeoutMs: this.#work.timeoutMs };
    return (this.#shutdownMs ??= this.client.shutdown(options).then(() => Math.round(performance.now() - startedAt)));
  }

  get #isStopped(): boolean {
    return this.#work.stopsLoops === true && this.#shutdownMs !== undefined;
  }
}

/** Starts the work, shuts its client down, and asserts the result. */
export async function expectShutdown(work: Work): Promise<void> {
  await simulate(runs(1), async (world) => {
    const ensemble = world.ensemble();
    const warnings: string[] = [];
    const warn = (message: string): void => void (message.includes("shutdown") && warnings.push(message));
    const client = await connect(ensemble.connectString, { logger: testLogger({ warn, error: warn }) });
    const service = new Service(work, ensemble, client, await connect(ensemble.connectString));
    await work.start(service);
    await sleep(work.afterMs ?? 500);
    expect(await service.shutdown()).toBeLessThanOrEqual(work.maxMs);
    await work.check?.(service);
    await service.other.close();
    await sleep(100_000);
    expect([...service.faults]).toEqual(work.faults ?? []);
    expect(warnings.join("\n")).toMatch(work.warns ?? /^$/);
    expect(service.pendingCalls).toBe(0);
    expect(service.errors.filter((error) => !(error instanceof QuorateError))).toEqual([]);
  });
}
