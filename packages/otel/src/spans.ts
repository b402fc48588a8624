import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import {
  type Context,
  context,
  type Span,
  SpanKind,
  SpanStatusCode,
  type TracerProvider,
  trace,
} from "@opentelemetry/api";
import type { WaitTrace } from "@quorate/core";
import { isError, redactUrls, sharedState } from "@quorate/core/internal";
import { errorType, operationAttributes, scopeName } from "./attributes.ts";
import { attributeSharedWork, linksOf } from "./callers.ts";
import { listen, subscribeToActions } from "./channels.ts";
import { scopeVersion } from "./version.ts";

export interface SpanOptions {
  readonly provider: TracerProvider & { getDelegate?(): TracerProvider };
  /** Whether to trace requests only if there is an active span. */
  readonly requireParentSpan: boolean;
}

/** A wait for a lock that is in progress. */
interface Wait {
  readonly client: object;
  readonly span: Span;
  /** The parent context of the requests made during the wait. */
  readonly context: Context;
}

/** The recordings of the process, oldest first. */
const recordings = sharedState("otel-spans", () => new Set<SpanOptions>());

/** The global provider is a proxy, which can get its delegate at any time. */
const targetOf = ({ provider }: SpanOptions): TracerProvider => provider.getDelegate?.() ?? provider;

/**
 * Starts recording spans: one per request, and one per wait for a lock, which is the parent of that wait's requests.
 * Of the recordings with one provider, only the oldest starts spans.
 *
 * @returns a function that stops the recording
 */
export function recordSpans(options: SpanOptions): () => void {
  const tracer = options.provider.getTracer(scopeName, scopeVersion);
  recordings.add(options);
  const withSameProvider = (): SpanOptions[] => [...recordings].filter((each) => targetOf(each) === targetOf(options));
  /**
   * The wait that the current code belongs to. OpenTelemetry's own context cannot carry it, because only a wrapping
   * function can set that.
   */
  const current = new AsyncLocalStorage<Wait | undefined>();
  const activeWaits = new Set<Wait>();

  const begin = (message: unknown): Wait | undefined => {
    if (withSameProvider()[0] !== options) return undefined;
    const { kind, path, client } = message as WaitTrace;
    const attributes = { "quorate.lease.kind": kind, "quorate.lease.path": path };
    const span = tracer.startSpan(`acquire ${kind}`, { kind: SpanKind.INTERNAL, attributes });
    return { client, span, context: trace.setSpan(context.active(), span) };
  };
  const starting = tracingChannel("quorate:wait").start;
  starting.bindStore(current, begin);
  const stopWaits = subscribeToActions(
    "quorate:wait",
    () => {
      const wait = current.getStore();
      if (wait !== undefined) activeWaits.add(wait);
      return wait;
    },
    (wait, { error }) => {
      activeWaits.delete(wait);
      if (error !== undefined) wait.span.setAttribute("error.type", errorType(error));
      end(wait.span, error);
    },
  );

  const stopEvents = listen("quorate:state", ({ client, state }) => {
    for (const wait of activeWaits) {
      if (wait.client === client) wait.span.addEvent("quorate.client.transition", { "quorate.client.state": state });
    }
  });

  const parentContext = (): Context => {
    const wait = current.getStore();
    // Work that outlives the wait, such as a watch, no longer belongs to it.
    return wait !== undefined && activeWaits.has(wait) ? wait.context : context.active();
  };
  const stopSharedWork = attributeSharedWork(current, parentContext);

  const stopOperations = subscribeToActions(
    "quorate:operation",
    (message) => {
      const sharing = withSameProvider();
      if (sharing[0] !== options) return undefined;
      const parent = parentContext();
      if (sharing.every((each) => each.requireParentSpan) && trace.getSpan(parent) === undefined) return undefined;
      const path = typeof message.path === "string" ? redactUrls(message.path) : undefined;
      const attributes = { ...operationAttributes(message, undefined), "quorate.znode.path": path };
      return tracer.startSpan(message.op, { kind: SpanKind.CLIENT, attributes, links: linksOf(parent) }, parent);
    },
    (span, message) => {
      const attributes = operationAttributes(message, message.error);
      span.setAttributes(attributes);
      end(span, "error.type" in attributes ? message.error : undefined);
    },
  );

  return () => {
    recordings.delete(options);
    starting.unbindStore(current);
    stopWaits();
    stopEvents();
    stopSharedWork();
    stopOperations();
  };
}

function end(span: Span, error: unknown): void {
  if (isError(error)) span.setStatus({ code: SpanStatusCode.ERROR, message: error.message });
  else if (error !== undefined) span.setStatus({ code: SpanStatusCode.ERROR });
  span.end();
}
