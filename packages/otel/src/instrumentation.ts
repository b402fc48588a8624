import { type Meter, type MeterProvider, metrics, type Tracer, type TracerProvider, trace } from "@opentelemetry/api";
import type { LeasedResource } from "@quorate/core";
import { scopeName } from "./attributes.ts";
import { type ObservedQueue, type ObservedService, recordMetrics } from "./metrics.ts";
import { recordSpans } from "./spans.ts";
import { scopeVersion } from "./version.ts";

export interface QuorateInstrumentationConfig {
  /** Whether it begins at once. Default true. `registerInstrumentations()` begins it in any case. */
  readonly enabled?: boolean;
  /**
   * Names a lock in metrics, by the attribute `quorate.lease.path`. Each name makes time series of its own, so return a path only for locks that
   * are few. Default: metrics tell the kind of a lock alone.
   */
  readonly metricPath?: (resource: LeasedResource) => string | undefined;
  /** Whether requests outside of any span, such as those of a recipe in the background, have none either. Default false. */
  readonly requireParentSpan?: boolean;
}

/**
 * Metrics and spans of all Quorate clients in this process, for `registerInstrumentations()` and `NodeSDK`. Make it before the first `connect()`:
 * it knows of no client and no lease that was there before it.
 */
export class QuorateInstrumentation {
  readonly instrumentationName: string = scopeName;
  readonly instrumentationVersion: string = scopeVersion;
  readonly #queues = new Set<ObservedQueue>();
  readonly #services = new Set<ObservedService>();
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
    const measured = { queues: this.#queues, services: this.#services, pathOf: metricPath };
    const stopMetrics = recordMetrics(this.#meter ?? metrics.getMeter(scopeName, scopeVersion), measured);
    const stopSpans = recordSpans(this.#tracer ?? trace.getTracer(scopeName, scopeVersion), { requireParentSpan });
    this.#stop = () => {
      stopMetrics();
      stopSpans();
    };
  }

  /** Ends all subscriptions: Quorate runs as if this object did not exist. */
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
   * Exports the number of items in a queue. Each export reads the queue, so let one process do it.
   *
   * @returns a function that ends it
   */
  observeQueue(queue: ObservedQueue): () => void {
    this.#queues.add(queue);
    return () => void this.#queues.delete(queue);
  }

  /**
   * Exports the number of a discovered service's instances, from memory.
   *
   * @returns a function that ends it
   */
  observeService(service: ObservedService): () => void {
    this.#services.add(service);
    return () => void this.#services.delete(service);
  }

  /** What is known of clients and leases gets lost, as with a new object. */
  #restart(): void {
    if (this.#stop === undefined) return;
    this.disable();
    this.enable();
  }
}
