import { type Attributes, context } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { registerInstrumentations } from "@opentelemetry/instrumentation";
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
  type ResourceMetrics,
} from "@opentelemetry/sdk-metrics";
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { QuorateInstrumentation, type QuorateInstrumentationConfig } from "../../src/index.ts";

/** The real SDK, which exports to memory. */
export class Exported implements AsyncDisposable {
  readonly instrumentation: QuorateInstrumentation;
  readonly tracers: TracerProvider;
  readonly #meters: MeterProvider;
  readonly #spans = new InMemorySpanExporter();
  readonly #metrics = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
  readonly #unregister: () => void;

  constructor(config?: QuorateInstrumentationConfig) {
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    this.tracers = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: this.#spans })] });
    // The long interval means that it exports only on forceFlush().
    const reader = new PeriodicExportingMetricReader({ exporter: this.#metrics, exportIntervalMillis: 1e9 });
    this.#meters = new MeterProvider({ readers: [reader] });
    this.instrumentation = new QuorateInstrumentation(config);
    this.#unregister = registerInstrumentations({
      instrumentations: [this.instrumentation],
      tracerProvider: this.tracers,
      meterProvider: this.#meters,
    });
  }

  /** The finished spans, in the order in which they ended. */
  get spans(): readonly ReadableSpan[] {
    return this.#spans.getFinishedSpans();
  }

  async metrics(): Promise<ResourceMetrics> {
    this.#metrics.reset();
    await this.#meters.forceFlush();
    const [metrics] = this.#metrics.getMetrics();
    if (metrics === undefined) throw new Error("nothing was exported");
    return metrics;
  }

  /** A metric's values with their attributes. For a histogram, the value is its count. */
  async values(name: string): Promise<readonly { readonly attributes: Attributes; readonly value: number }[]> {
    const { scopeMetrics } = await this.metrics();
    const found = scopeMetrics.flatMap(({ metrics }) => metrics).find(({ descriptor }) => descriptor.name === name);
    return (found?.dataPoints ?? []).map(({ attributes, value }) => ({
      attributes,
      value: typeof value === "number" ? value : value.count,
    }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unregister();
    await this.#meters.shutdown();
    await this.tracers.shutdown();
    context.disable();
  }
}
