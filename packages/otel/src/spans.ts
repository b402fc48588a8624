import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import { type Context, context, type Span, SpanKind, SpanStatusCode, type Tracer, trace } from "@opentelemetry/api";
import type { WaitTrace } from "@quorate/core";
import { errorType, isError, operationAttributes } from "./attributes.ts";
import { follow, listen } from "./channels.ts";

export interface SpanOptions {
  /** Whether requests outside of any span have none either. */
  readonly requireParentSpan: boolean;
}

/** A wait for a lock that is under way. */
interface Wait {
  readonly client: object;
  readonly span: Span;
  /** For the requests that the wait takes. */
  readonly context: Context;
}

/**
 * Makes spans from now on: one for each request, and one for each wait for a lock, to which the requests of the wait belong.
 *
 * @returns a function that ends it
 */
export function recordSpans(tracer: Tracer, { requireParentSpan }: SpanOptions): () => void {
  /** The wait that the code runs for. OpenTelemetry's own context cannot tell: only a function that wraps the code could set it. */
  const current = new AsyncLocalStorage<Wait>();
  const underWay = new Set<Wait>();

  const begin = (message: unknown): Wait => {
    const { kind, path, client } = message as WaitTrace;
    const attributes = { "quorate.lease.kind": kind, "quorate.lease.path": path };
    const span = tracer.startSpan(`acquire ${kind}`, { kind: SpanKind.INTERNAL, attributes });
    return { client, span, context: trace.setSpan(context.active(), span) };
  };
  const starting = tracingChannel("quorate:wait").start;
  starting.bindStore(current, begin);
  const stopWaits = follow(
    "quorate:wait",
    () => {
      const wait = current.getStore();
      if (wait !== undefined) underWay.add(wait);
      return wait;
    },
    (wait, { error }) => {
      underWay.delete(wait);
      if (error !== undefined) wait.span.setAttribute("error.type", errorType(error));
      end(wait.span, error);
    },
  );

  const stopEvents = listen("quorate:state", ({ client, state }) => {
    for (const wait of underWay) {
      if (wait.client === client) wait.span.addEvent("quorate.client.transition", { "quorate.client.state": state });
    }
  });

  const stopOperations = follow(
    "quorate:operation",
    (message) => {
      const wait = current.getStore();
      // What began during a wait and goes on, such as a watch, does not belong to it any more.
      const parent = wait !== undefined && underWay.has(wait) ? wait.context : context.active();
      if (requireParentSpan && trace.getSpan(parent) === undefined) return undefined;
      const attributes = { ...operationAttributes(message, undefined), "quorate.znode.path": message.path };
      return tracer.startSpan(message.op, { kind: SpanKind.CLIENT, attributes }, parent);
    },
    (span, message) => {
      const attributes = operationAttributes(message, message.error);
      span.setAttributes(attributes);
      end(span, "error.type" in attributes ? message.error : undefined);
    },
  );

  return () => {
    starting.unbindStore(current);
    stopWaits();
    stopEvents();
    stopOperations();
  };
}

function end(span: Span, error: unknown): void {
  if (isError(error)) span.setStatus({ code: SpanStatusCode.ERROR, message: error.message });
  else if (error !== undefined) span.setStatus({ code: SpanStatusCode.ERROR });
  span.end();
}
