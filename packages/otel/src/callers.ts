import type { AsyncLocalStorage } from "node:async_hooks";
import { type Context, context, createContextKey, type Link, ROOT_CONTEXT, type Span, trace } from "@opentelemetry/api";
import { listen } from "./channels.ts";

/** The contexts in which a call was made. */
interface Caller<Store> {
  readonly context: Context;
  readonly store: Store | undefined;
  /** The spans that its requests belong to: one, none, or several if the call is part of shared work itself. */
  readonly spans: readonly Span[];
}

const linkedSpans = createContextKey("@quorate/otel linked spans");
/** The SDK's default limit. */
const maxLinks = 128;

/**
 * Runs the work of batches and background loops in the right context. Work for the callers of one span runs in their
 * context. Any other work runs outside all traces, so that no trace shows requests of another.
 *
 * @param storage is restored together with the context
 * @param parentContext returns the context that a request would have now
 * @returns a function that unsubscribes
 */
export function attributeSharedWork<Store>(
  storage: AsyncLocalStorage<Store | undefined>,
  parentContext: () => Context,
): () => void {
  const known = new WeakMap<object, Caller<Store>>();
  const stopCallers = listen("quorate:caller", (message) => {
    const parent = parentContext();
    const span = trace.getSpan(parent);
    const spans = span === undefined ? spansLinkedTo(parent) : [span];
    known.set(message, { context: context.active(), store: storage.getStore(), spans });
  });
  const stopShared = listen("quorate:shared", (message) => {
    const { run } = message;
    const caller = merge(message.callers.map((each) => known.get(each)));
    message.run = () => storage.run(caller.store, () => context.with(caller.context, run));
  });
  return () => {
    stopCallers();
    stopShared();
  };
}

/** The links of a request with this parent context: the spans of the callers that share it. */
export function linksOf(parent: Context): Link[] {
  if (trace.getSpan(parent) !== undefined) return [];
  return spansLinkedTo(parent).map((span) => ({ context: span.spanContext() }));
}

function merge<Store>(callers: readonly (Caller<Store> | undefined)[]): Omit<Caller<Store>, "spans"> {
  const [first] = callers;
  const isLikeFirst = (caller: Caller<Store> | undefined): boolean =>
    caller?.spans.length === 1 && caller.spans[0] === first?.spans[0];
  if (first !== undefined && (callers.length === 1 || callers.every(isLikeFirst))) return first;
  const spans = [...new Set(callers.flatMap((caller) => caller?.spans ?? []))].slice(0, maxLinks);
  return { context: ROOT_CONTEXT.setValue(linkedSpans, spans), store: undefined };
}

function spansLinkedTo(parent: Context): readonly Span[] {
  return (parent.getValue(linkedSpans) as readonly Span[] | undefined) ?? [];
}
