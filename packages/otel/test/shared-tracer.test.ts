import { context, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { registerInstrumentations } from "@opentelemetry/instrumentation";
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { type Client, connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { eventually } from "../../../test/support/eventually.ts";
import { QuorateInstrumentation, type QuorateInstrumentationConfig } from "../src/index.ts";

let client: Client;

beforeEach(async () => {
  const server = await EmbeddedServer.start();
  client = await connect(server.connectString, { logger: false });
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  return async () => {
    await client.close();
    await server.close();
    context.disable();
    trace.disable();
  };
});

function tracing() {
  const exporter = new InMemorySpanExporter();
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  const named = (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name);
  return { provider, exporter, named };
}

function register(provider?: TracerProvider, config?: QuorateInstrumentationConfig): QuorateInstrumentation {
  const instrumentation = new QuorateInstrumentation(config);
  const tracerProvider = provider ?? trace.getTracerProvider();
  onTestFinished(registerInstrumentations({ instrumentations: [instrumentation], tracerProvider }));
  return instrumentation;
}

it("instrumentations with one tracer provider record each span once, until the last is disabled", async () => {
  const { provider, exporter, named } = tracing();
  const [first, second] = [register(provider), register(provider)];
  const lease = await new Mutex(client, "/lock").acquire();
  await eventually(() => named("acquire lock").length > 0);
  const [wait, ...copies] = named("acquire lock");
  expect(copies).toEqual([]);
  const parents = exporter
    .getFinishedSpans()
    .flatMap((span) => (span === wait ? [] : [span.parentSpanContext?.spanId]));
  expect(new Set(parents)).toEqual(new Set([wait?.spanContext().spanId]));
  await lease.release();

  exporter.reset();
  for (const instrumentation of [first, second]) {
    await client.exists("/");
    instrumentation.disable();
  }
  await client.exists("/");
  expect(named("exists")).toHaveLength(2);
});

it("instrumentations that precede the global tracer provider record each span once", async () => {
  const { provider, named } = tracing();
  register();
  const unregistered = new QuorateInstrumentation();
  onTestFinished(() => unregistered.disable());
  register(provider);
  trace.setGlobalTracerProvider(provider);
  await client.exists("/");
  expect(named("exists")).toHaveLength(1);
});

it("instrumentations with their own tracer providers each record a span", async () => {
  const both = [tracing(), tracing()];
  register();
  for (const { provider } of both) register(provider);
  await client.exists("/");
  for (const { named } of both) expect(named("exists")).toHaveLength(1);
});

it("requireParentSpan applies only while all instrumentations of the tracer provider set it", async () => {
  const { provider, named } = tracing();
  register(provider, { requireParentSpan: true });
  const second = register(provider);
  await client.exists("/");
  second.disable();
  await client.exists("/");
  expect(named("exists")).toHaveLength(1);
});

it("a second registration without a tracer provider does not end the spans of the first", async () => {
  const [own, global] = [tracing(), tracing()];
  registerInstrumentations({ instrumentations: [register(own.provider)] });
  await client.exists("/");
  trace.setGlobalTracerProvider(global.provider);
  await client.exists("/");
  expect([own.named("exists").length, global.named("exists").length]).toEqual([2, 1]);
});

it("a registration with a tracer provider replaces the global one", async () => {
  const [own, global] = [tracing(), tracing()];
  trace.setGlobalTracerProvider(global.provider);
  register().setTracerProvider(own.provider);
  await client.exists("/");
  expect([own.named("exists").length, global.named("exists").length]).toEqual([1, 0]);
});

it("a second registration with the same tracer provider keeps the span of a wait in progress", async () => {
  const { provider, named } = tracing();
  const held = await new Mutex(client, "/lock").acquire();
  const instrumentation = register(provider);
  const waiting = new Mutex(client, "/lock").acquire();
  await eventually(async () => (await client.children("/lock")).length === 2);
  registerInstrumentations({ instrumentations: [instrumentation], tracerProvider: provider });
  await held.release();
  await (await waiting).release();
  expect(named("acquire lock")).toHaveLength(1);
});
