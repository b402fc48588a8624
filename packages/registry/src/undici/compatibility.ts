import type { Dispatcher } from "undici";
import * as undici from "undici";
import type { Handler } from "./observed-handler.ts";

/**
 * undici 8 accepts only its own kind of handler, so this wraps the legacy handlers that the global `fetch` of Node.js
 * 24 and earlier passes.
 */
export function adapted(dispatcher: DispatchTarget, handler: Handler): DispatchTarget {
  const { Dispatcher1Wrapper: Wrapper } = undici as {
    readonly Dispatcher1Wrapper?: new (_: DispatchTarget) => Dispatcher;
  };
  return Wrapper === undefined || "onRequestStart" in handler ? dispatcher : new Wrapper(dispatcher);
}

/**
 * The global dispatcher may belong to the undici 6 in Node.js 22 and earlier, which rejects the handlers of undici 7's
 * interceptors. An `Agent` of undici 7 converts them. This one only forwards, so it has nothing to close.
 */
export function forAnyVersion(dispatcher: DispatchTarget, handler: Handler): DispatchTarget {
  if ("onConnect" in handler || dispatcher instanceof undici.Dispatcher || "Dispatcher1Wrapper" in undici) {
    return dispatcher;
  }
  const forwarder = Object.assign(new undici.Dispatcher(), { dispatch: dispatcher.dispatch.bind(dispatcher) });
  return new undici.Agent({ factory: () => forwarder });
}

/**
 * Prepares a request for a global dispatcher, which may belong to the undici in Node.js. undici 8 rejects the option
 * `dispatcher` that older versions leave in a request, and each copy since undici 7 encodes only its own `FormData`.
 */
export function portableRequest(
  request: Dispatcher.DispatchOptions,
  target: DispatchTarget,
): Dispatcher.DispatchOptions {
  const { dispatcher: _, ...rest } = request as Dispatcher.DispatchOptions & { readonly dispatcher?: unknown };
  if (target instanceof undici.Dispatcher || !(rest.body instanceof undici.FormData)) return rest;
  const form = new FormData();
  for (const [name, value] of rest.body) form.append(name, value as string);
  return { ...rest, body: form as unknown as undici.FormData };
}

/**
 * The property of a `ServiceDispatcher` that has its dispatcher for other hosts. The symbol is registered, so that every
 * copy of this package has the same one.
 */
export const otherHostsKey: unique symbol = Symbol.for("@quorate/registry/other-hosts");

/**
 * The outermost interceptor. Those of undici 8 never call an older handler, so its request would neither abort nor end.
 */
export const adaptHandlers: Interceptor = (dispatch) => (request, handler) =>
  adapted({ dispatch }, handler).dispatch(request, handler);

type DispatchTarget = Pick<Dispatcher, "dispatch">;
export type Interceptor = Parameters<Dispatcher["compose"]>[number];

/**
 * The type that the global `fetch` expects as its `dispatcher`. `@types/node` takes it from its own copy of undici's
 * types, which differs from those of any other version of undici.
 */
export type FetchDispatcher = RequestInit extends { dispatcher?: infer Expected } ? NonNullable<Expected> : unknown;

/** The result of `ServiceDispatcher.compose()`. */
export interface ComposedDispatcher extends Dispatcher, AsyncDisposable {
  compose(interceptors: Interceptor[]): ComposedDispatcher & FetchDispatcher;
  compose(...interceptors: Interceptor[]): ComposedDispatcher & FetchDispatcher;
}

/** undici 6 composes into a new object, which forwards only `close()` and `destroy()`. */
export function disposable(composed: Dispatcher, source: Dispatcher): ComposedDispatcher & FetchDispatcher {
  if (Symbol.asyncDispose in composed) return composed as ComposedDispatcher & FetchDispatcher;
  const compose = composed.compose.bind(composed);
  Object.assign(composed, {
    [Symbol.asyncDispose]: () => composed.close(),
    [otherHostsKey]: Reflect.get(source, otherHostsKey) as unknown,
    compose: (...interceptors: Interceptor[] | [Interceptor[]]) => disposable(compose(interceptors.flat()), source),
  });
  return composed as ComposedDispatcher & FetchDispatcher;
}

/** @param isAborted stops interceptors from retrying the request */
export function failRequest(handler: Handler, error: Error, isAborted = false): void {
  // Versions of undici before 7 use this name, and `fetch` has kept it for longer.
  if (handler.onResponseError === undefined) (handler as { onError?(error: Error): void }).onError?.(error);
  else handler.onResponseError(isAborted ? { ...noController, aborted: true, reason: error } : noController, error);
}

/** A placeholder controller for a request that never started. */
const noController = {
  aborted: false,
  paused: false,
  reason: null,
  pause(): void {},
  resume(): void {},
  abort(): void {},
} as unknown as Dispatcher.DispatchController;
