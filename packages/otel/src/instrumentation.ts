import { type Meter, type MeterProvider, metrics, type Tracer, type TracerProvider, trace } from "@opentelemetry/api";
import type { LeasedResource } from "@quorate/core";
import { invalidArgument } from "@quorate/core/internal";
import { scopeName } from "./attributes.ts";
import type { Observed, ObservedQueue, ObservedSchedule, ObservedService } from "./gauges.ts";
import { recordMetrics } from "./metrics.ts";
import type { ObservedConfig, ObservedElection, ObservedRegistration, Probed } from "./probes.ts";
import { addConfigProbe, addRegistrationProbe } from "./probes.ts";
import { recordSpans } from "./spans.ts";
import { scopeVersion } from "./version.ts";

export interface QuorateInstrumentationConfig {
  /**
   * Whether the instrumentation starts immediately. Default true. `registerInstrumentations()` enables it in any case.
   */
  readonly enabled?: boolean;
  /**
   * Returns the value of the `quorate.lease.path` metric attribute. Each value creates its own time series, so keep the
   * cardinality low: return undefined to omit a path. Default: metrics have only the kind of lock. An election that was
   * passed to `observeElection()` always has its path. If the function throws, the path is omitted, and the error goes
   * to OpenTelemetry's `diag` logger.
   */
  readonly metricPath?: (resource: LeasedResource) => string | undefined;
  /**
   * Whether to trace requests only if there is an active span. This excludes a recipe's background requests, and
   * requests that the callers of several spans share. Default false.
   */
  readonly requireParentSpan?: boolean;
}

/**
 * OpenTelemetry metrics and spans for all Quorate clients in this process. Pass it either to `registerInstrumentations()`
 * or to `NodeSDK`: a second registration replaces the meter provider of the first. Register it before the first
 * `connect()`, because it does not count clients and leases that already exist.
 *
 * - The series of leadership terms and of lost locks start at 0, so that `increase()` sees a process's first event,
 *   unless it precedes the first scrape. Other series, and those with a path, start at 0 when a contender first waits.
 * - A candidate that yields to one with a higher priority may count as an acquisition.
 * - A quorum sync counts as one `sync`. A call that keeps running, such as `queue.run()`, is the caller of its requests
 *   until it ends.
 * - `db.*` and `error.type` are stable names of the semantic conventions 1.45, which register no `db.system.name` for
 *   ZooKeeper. `server.address` is not set, because a request may be retried on several servers.
 * - The SDK has no API to end a series, so the instrumentation clears the SDK's private state for its own gauges. With
 *   an SDK whose state it does not recognize, an ended series has the value `NaN`.
 *
 * @example
 * ```ts
 * import { registerInstrumentations } from "@opentelemetry/instrumentation";
 *
 * registerInstrumentations({ instrumentations: [new QuorateInstrumentation()] });
 * ```
 */
export class QuorateInstrumentation {
  readonly instrumentationName: string = scopeName;
  readonly instrumentationVersion: string = scopeVersion;
  readonly #observed: Observed = { queues: new Set(), schedules: new Set(), services: new Set() };
  readonly #probed: Probed = { elections: new Set(), locks: new Set(), configs: new Set(), registrations: new Set() };
  #config: QuorateInstrumentationConfig = {};
  #tracer: Tracer | undefined;
  #meter: Meter | undefined;
  #stop: (() => void) | undefined;

  constructor(config: QuorateInstrumentationConfig = {}) {
    this.setConfig(config);
    if (this.#config.enabled === true) this.enable();
  }

  /** Idempotent. */
  enable(): void {
    if (this.#stop !== undefined) return;
    const { metricPath = () => undefined, requireParentSpan = false } = this.#config;
    const measured = { observed: this.#observed, probed: this.#probed, pathOf: metricPath };
    const stopMetrics = recordMetrics(this.#meter ?? metrics.getMeter(scopeName, scopeVersion), measured);
    const stopSpans = recordSpans(this.#tracer ?? trace.getTracer(scopeName, scopeVersion), { requireParentSpan });
    this.#stop = () => {
      stopMetrics();
      stopSpans();
    };
  }

  /** Removes all subscriptions, so that Quorate runs without instrumentation. */
  disable(): void {
    this.#stop?.();
    this.#stop = undefined;
  }

  setTracerProvider(provider: TracerProvider): void {
    this.#tracer = provider.getTracer(scopeName, scopeVersion);
    this.#restart();
  }

  setMeterProvider(provider: MeterProvider): void {
    this.#meter = provider.getMeter(scopeName, scopeVersion);
    this.#restart();
  }

  getConfig(): QuorateInstrumentationConfig {
    return this.#config;
  }

  setConfig(config: QuorateInstrumentationConfig): void {
    this.#config = { enabled: true, ...config };
    this.#restart();
  }

  /**
   * Exports a queue's item counts and progress, until its client is closed. Each export takes four requests, of which
   * two are listings. So call this in only one process, preferably one that outlives the consumers.
   *
   * @returns a function that stops the export
   */
  observeQueue(queue: ObservedQueue): () => void {
    this.#observed.queues.add(queue);
    return () => void this.#observed.queues.delete(queue);
  }

  /**
   * Exports the time at which a schedule's next run is due, and its consecutive failures, until its client is closed.
   * Each export calls `dueAt()` and `history()`. This process does not have to call `run()`.
   *
   * @returns a function that stops the export
   */
  observeSchedule(schedule: ObservedSchedule): () => void {
    this.#observed.schedules.add(schedule);
    return () => void this.#observed.schedules.delete(schedule);
  }

  /**
   * Exports a discovered service's instance counts, from its local cache, until the service or its client is closed.
   * Observe one view of each name: the counts of two views with the same name overwrite each other.
   *
   * @returns a function that stops the export
   */
  observeService(service: ObservedService): () => void {
    this.#observed.services.add(service);
    return () => void this.#observed.services.delete(service);
  }

  /**
   * Exports whether an election has a leader, until its client is closed, and adds its path to the metrics of this
   * process's terms. Call it before `run()`, for an election that must always have a leader. Each export calls
   * `leader()`.
   *
   * @returns a function that stops the export
   * @throws InvalidArgumentError
   */
  observeElection(latch: ObservedElection): () => void {
    if (typeof latch?.leader !== "function")
      throw invalidArgument("latch", "a LeaderLatch", latch, { op: "observeElection" });
    this.#probed.elections.add(latch);
    return () => void this.#probed.elections.delete(latch);
  }

  /**
   * Exports for how long this process has held a lock or a permit at or below a path, as one series. Pass a lock, or
   * `{ path }` with the parent of many locks. With `handOffs`, the tasks that share a znode count as one hold. It
   * sends no requests, and the series does not end when a client is closed.
   *
   * @returns a function that stops the export
   * @throws InvalidArgumentError
   */
  observeLocks(locks: { readonly path: string }): () => void {
    if (typeof locks?.path !== "string" || !locks.path.startsWith("/"))
      throw invalidArgument("locks", "an object with an absolute path", locks, { op: "observeLocks" });
    this.#probed.locks.add(locks);
    return () => void this.#probed.locks.delete(locks);
  }

  /**
   * Exports whether a configuration keeps an old value because the stored one is invalid, missing or unreadable,
   * until it is closed. It sends no requests.
   *
   * @returns a function that stops the export
   */
  observeConfig(config: ObservedConfig): () => void {
    return addConfigProbe(this.#probed.configs, config);
  }

  /**
   * Exports whether a registration or an ephemeral node is absent, as after a failed health check, until it is closed.
   * The label is the service's name, or the node's requested path, which includes a group member's id. It sends no
   * requests. A `DubboRegistration` is not supported.
   *
   * @returns a function that stops the export
   */
  observeRegistration(registration: ObservedRegistration): () => void {
    return addRegistrationProbe(this.#probed.registrations, registration);
  }

  /** Resets the counts of clients and leases. */
  #restart(): void {
    if (this.#stop === undefined) return;
    this.disable();
    this.enable();
  }
}
