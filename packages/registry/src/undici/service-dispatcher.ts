import { ClosedError, InvalidArgumentError, type Logger, UnsupportedError } from "@quorate/core";
import {
  checkOptions,
  defineOptions,
  describeType,
  guarded,
  isPromise,
  type OptionNames,
} from "@quorate/core/internal";
import * as undici from "undici";
import { Agent, Dispatcher, fetch as undiciFetch } from "undici";
import { NoInstanceError, resolve } from "../entry.ts";
import type { CallOutcome } from "../picker.ts";
import type { Service } from "../service.ts";
import type { ServiceInstance } from "../service-instance.ts";
import type { ServiceRegistry } from "../service-registry.ts";
import { type HostOptions, ServiceHosts } from "./service-hosts.ts";
import { type RequestSignal, WaitingRequests } from "./waiting-requests.ts";

export interface DispatcherOptions extends HostOptions {
  /** The key of a request, for the strategy `sticky()`. Default none. */
  readonly keyOf?: ((request: Dispatcher.DispatchOptions) => string | undefined) | undefined;
  /** Decides which statuses count as the instance's failure. Default those from 500 up. */
  readonly isFailure?: ((status: number) => boolean) | undefined;
  /** The number of instances to try until one takes the connection, at least 1. A request that was sent is never sent again. Default 3. */
  readonly attempts?: number | undefined;
  /** The dispatcher that sends the requests. Default an `Agent` of its own. A given one stays open when this closes. */
  readonly dispatcher?: Dispatcher | undefined;
}

const dispatcherOptions: OptionNames<DispatcherOptions> = defineOptions({
  strategy: true,
  filter: true,
  ejection: true,
  timeoutMs: true,
  suffix: true,
  names: true,
  keyOf: true,
  isFailure: true,
  attempts: true,
  dispatcher: true,
});

/** Errors of undici that are not about the server. */
const ownErrors: ReadonlySet<unknown> = new Set([
  "UND_ERR_INVALID_ARG",
  "UND_ERR_ABORTED",
  "UND_ERR_DESTROYED",
  "UND_ERR_CLOSED",
  "UND_ERR_NOT_SUPPORTED",
]);

/** Sends requests for services to one of their instances, and all others to their own hosts. `createDispatcher()` makes it. */
export class ServiceDispatcher extends Dispatcher implements AsyncDisposable {
  readonly #options: DispatcherOptions;
  readonly #logger: Logger;
  readonly #hosts: ServiceHosts;
  readonly #inner: Dispatcher;
  readonly #waiting = new WaitingRequests();
  #isClosed = false;

  /** Use `createDispatcher()`. */
  constructor(registry: ServiceRegistry, options: DispatcherOptions) {
    super();
    if (typeof registry?.discover !== "function") {
      const message = `registry must be a ServiceRegistry, got ${describeType(registry)}`;
      throw new InvalidArgumentError(message, { op: "createDispatcher" });
    }
    checkOptions(options, dispatcherOptions, { op: "createDispatcher" });
    const { attempts = 3 } = options;
    if (!Number.isInteger(attempts) || attempts < 1) {
      throw new InvalidArgumentError(`attempts ${String(attempts)} is not a whole number from 1 up`, {
        op: "createDispatcher",
      });
    }
    this.#options = options;
    this.#logger = registry.logger;
    this.#hosts = new ServiceHosts(registry, options, "createDispatcher");
    this.#inner = options.dispatcher ?? new Agent();
    // Since undici 7, compose() returns a Proxy of this object. A method that is called on a Proxy cannot use private fields.
    this.close = this.close.bind(this);
    this.destroy = this.destroy.bind(this);
  }

  override dispatch(request: Dispatcher.DispatchOptions, handler: Handler): boolean {
    const origin = new URL(String(request.origin));
    if (!this.#hosts.has(origin.hostname)) return adapted(this.#inner, handler).dispatch(request, handler);
    const send = (service: Service): boolean => this.#send({ service, origin, request, handler, tried: new Set() });
    const service = this.#hosts.at(origin.hostname);
    if (!isPromise(service)) return send(service);
    const { signal } = request as { readonly signal?: RequestSignal | null };
    this.#waiting.add(service, { signal, send, reject: (error, isAborted) => refuse(handler, error, isAborted) });
    return true;
  }

  /** Adds interceptors, as on any undici dispatcher. Closing, destroying or disposing of the result does the same to this dispatcher. */
  override compose(interceptors: Interceptor[]): ComposedDispatcher;
  override compose(...interceptors: Interceptor[]): ComposedDispatcher;
  override compose(...interceptors: Interceptor[] | [Interceptor[]]): ComposedDispatcher {
    return disposable(super.compose([...interceptors.flat(), adaptHandlers]));
  }

  /** Waits for requests that were sent. Requests that still wait for discovery reject with ClosedError. Idempotent. */
  override close(callback?: () => void): Promise<void> {
    return this.#end(() => this.#inner.close(), callback);
  }

  /** Like `close()`, but aborts the requests that its own `Agent` has sent. Requests reject with `error`, if one is given. */
  override destroy(error?: Error | null | (() => void), callback?: () => void): Promise<void> {
    if (typeof error === "function") return this.#end(() => this.#inner.destroy(null), error);
    return this.#end(() => this.#inner.destroy(error ?? null), callback, error);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #end(endInner: () => Promise<void>, callback: (() => void) | undefined, error?: Error | null): Promise<void> {
    const isFirst = !this.#isClosed;
    this.#isClosed = true;
    const closing = this.#hosts.close();
    this.#waiting.rejectAll(error ?? new ClosedError("the dispatcher was closed", { op: "dispatch" }));
    await closing;
    if (isFirst && this.#options.dispatcher === undefined) await endInner();
    callback?.();
  }

  #send(sending: Sending): boolean {
    const { service, origin, request, handler, tried } = sending;
    const { keyOf, attempts = 3 } = this.#options;
    const filter = tried.size === 0 ? undefined : ({ path }: ServiceInstance) => !tried.has(path);
    const key = guarded(
      this.#logger,
      "keyOf",
      () => keyOf?.(request),
      () => undefined,
    );
    const instance = service.pick({ key, filter });
    if (instance === undefined) {
      const none = new NoInstanceError(`no instance of ${service.name} is there`, { op: "dispatch" });
      refuse(handler, sending.failure ?? none);
      return false;
    }
    tried.add(instance.path);
    const end = (outcome: CallOutcome): void => service.report(instance, outcome);
    const watched = observed(handler, {
      ended: (how) => end(this.#outcomeOf(how)),
      failedEarly: (failure) => {
        if (isOwnError(failure) || tried.size >= attempts || isStream(request.body)) return false;
        end("failure");
        this.#send({ ...sending, failure });
        return true;
      },
    });
    try {
      const target = resolve(instance, { scheme: schemeFor(origin, instance) });
      const path = `${target.pathname.replace(/\/$/, "")}${request.path}`;
      return adapted(this.#inner, handler).dispatch({ ...request, origin: target.origin, path }, watched);
    } catch (error) {
      end(isOwnError(error as Error) ? "cancelled" : "failure");
      refuse(handler, error as Error);
      return false;
    }
  }

  #outcomeOf({ status, error, isCancelled }: RequestEnd): CallOutcome {
    const { isFailure = isServerError } = this.#options;
    if (isCancelled || (error !== undefined && isOwnError(error))) return "cancelled";
    if (error !== undefined) return "failure";
    if (status === undefined) return "success";
    const hasFailed = guarded(
      this.#logger,
      "isFailure",
      () => isFailure(status),
      () => isServerError(status),
    );
    return hasFailed ? "failure" : "success";
  }
}

/** undici 8 only takes handlers of its own kind, so this wraps the others: those of the global `fetch` of Node.js up to 24. */
function adapted(dispatcher: Dispatching, handler: Handler): Dispatching {
  const { Dispatcher1Wrapper: Wrapper } = undici as {
    readonly Dispatcher1Wrapper?: new (_: Dispatching) => Dispatcher;
  };
  return Wrapper === undefined || "onRequestStart" in handler ? dispatcher : new Wrapper(dispatcher);
}

/** The outermost interceptor. Those of undici 8 never call an older handler, so its request would neither abort nor end. */
const adaptHandlers: Interceptor = (dispatch) => (request, handler) =>
  adapted({ dispatch }, handler).dispatch(request, handler);

type Dispatching = Pick<Dispatcher, "dispatch">;
type Interceptor = Parameters<Dispatcher["compose"]>[number];

/** The result of `ServiceDispatcher.compose()`. */
export interface ComposedDispatcher extends Dispatcher, AsyncDisposable {
  compose(interceptors: Interceptor[]): ComposedDispatcher;
  compose(...interceptors: Interceptor[]): ComposedDispatcher;
}

/** undici 6 composes into a new object, which forwards only `close()` and `destroy()`. */
function disposable(composed: Dispatcher): ComposedDispatcher {
  if (Symbol.asyncDispose in composed) return composed as ComposedDispatcher;
  const compose = composed.compose.bind(composed);
  return Object.assign(composed, {
    [Symbol.asyncDispose]: () => composed.close(),
    compose: (...interceptors: Interceptor[] | [Interceptor[]]) => disposable(compose(interceptors.flat())),
  }) as ComposedDispatcher;
}

function isServerError(status: number): boolean {
  return status >= 500;
}

/** The requested scheme, or TLS if the instance has nothing else. */
function schemeFor({ protocol }: URL, { port, sslPort }: ServiceInstance): "http" | "https" {
  return protocol === "https:" || (port === undefined && sslPort !== undefined) ? "https" : "http";
}

/** One request on its way to an instance. */
interface Sending {
  readonly service: Service;
  readonly origin: URL;
  readonly request: Dispatcher.DispatchOptions;
  readonly handler: Handler;
  /** The paths of the instances that were tried. */
  readonly tried: Set<string>;
  /** The reason why the last of them did not take the request. */
  readonly failure?: Error;
}

/** @param isAborted tells interceptors not to retry the request */
function refuse(handler: Handler, error: Error, isAborted = false): void {
  // Versions of undici before 7 use this name, and `fetch` has kept it for longer.
  if (handler.onResponseError === undefined) (handler as { onError?(error: Error): void }).onError?.(error);
  else handler.onResponseError(isAborted ? { ...noController, aborted: true, reason: error } : noController, error);
}

/** Stands in for a controller, because no request has begun. */
const noController = {
  aborted: false,
  paused: false,
  reason: null,
  pause(): void {},
  resume(): void {},
  abort(): void {},
} as unknown as Dispatcher.DispatchController;

function isOwnError(error: Error): boolean {
  return ownErrors.has((error as { readonly code?: unknown }).code);
}

/** Whether the body is a stream. Data that was read from it during the wait cannot be read again. */
function isStream(body: unknown): boolean {
  return typeof (body as { readonly pipe?: unknown } | null | undefined)?.pipe === "function";
}

/** The end of one request, reported once. */
export interface RequestEnd {
  /** Undefined if no final answer came. */
  readonly status: number | undefined;
  readonly error: Error | undefined;
  /** Whether the caller gave up. */
  readonly isCancelled: boolean;
}

export interface Observer {
  ended(end: RequestEnd): void;
  /** Called if nothing of the request was sent. @returns whether the observer handles this, so that the caller does not see the error */
  failedEarly(error: Error): boolean;
}

/** Derived from `dispatch`, because undici has changed the type's name. */
export type Handler = Parameters<Dispatcher["dispatch"]>[1];
type Arguments = readonly unknown[];

/**
 * The same handler, with an observer. undici has two kinds of handlers: those of its versions up to 6, which the `fetch` of version 7 still
 * uses, and those since version 7. Methods that the handler does not have must stay missing.
 */
function observed(handler: Handler, observer: Observer): Handler {
  const looks = looksOf(observer);
  return new Proxy(handler, {
    get(target, key) {
      const value: unknown = Reflect.get(target, key, target);
      if (typeof value !== "function") return value;
      const look = looks.get(key);
      return (...args: Arguments): unknown => {
        const passedOn = look === undefined ? args : look(args);
        return passedOn === undefined ? undefined : Reflect.apply(value, target, passedOn);
      };
    },
  });
}

/** The observer's work before each call is passed on. Each function returns the arguments to pass on, or nothing if the call stops there. */
function looksOf(observer: Observer): ReadonlyMap<unknown, (args: Arguments) => Arguments | undefined> {
  let hasBegun = false;
  let isAborted = false;
  let isOver = false;
  let status: number | undefined;
  const began = (args: Arguments): Arguments => {
    hasBegun = true;
    return args;
  };
  const answered = (code: unknown): void => {
    // Other statuses only come before the answer.
    if ((code as number) >= 200 || code === 101) status = code as number;
  };
  const ended = (error?: Error, isCancelled = false): void => {
    if (!isOver) observer.ended({ status, error, isCancelled });
    isOver = true;
  };
  const upgraded = (code: unknown, args: Arguments): Arguments => {
    answered(code);
    ended();
    return args;
  };
  const failed = (error: Error, isCancelled: boolean, args: Arguments): Arguments | undefined => {
    if (!hasBegun && observer.failedEarly(error)) return undefined;
    ended(error, isCancelled);
    return args;
  };
  const abortable = ([abort, ...rest]: Arguments): Arguments => [
    (reason: unknown): void => {
      isAborted = true;
      (abort as (reason: unknown) => void)(reason);
    },
    ...rest,
  ];
  return new Map<unknown, (args: Arguments) => Arguments | undefined>([
    ["onConnect", (args) => abortable(began(args))],
    ["onHeaders", (args) => (answered(args[0]), args)],
    ["onUpgrade", (args) => upgraded(args[0], args)],
    ["onComplete", (args) => (ended(), args)],
    ["onError", (args) => failed(args[0] as Error, isAborted, args)],
    ["onRequestStart", began],
    ["onResponseStart", (args) => (answered(args[1]), args)],
    ["onRequestUpgrade", (args) => upgraded(args[1], args)],
    ["onResponseEnd", (args) => (ended(), args)],
    ["onResponseError", (args) => failed(args[1] as Error, isAbortedBy(args[0]), args)],
  ]);
}

function isAbortedBy(controller: unknown): boolean {
  return (controller as { readonly aborted?: unknown } | null | undefined)?.aborted === true;
}

const otherwise = "discover() the service and send requests in its run(), to resolve(instance)";

/**
 * Refuses runtimes whose `fetch` ignores its option `dispatcher`: a request to `orders.service` would go wherever name servers say.
 *
 * @throws UnsupportedError
 */
export function checkRuntime(op: string): void {
  const { bun, deno } = process.versions;
  if (bun !== undefined) {
    throw new UnsupportedError(`fetch and undici ignore dispatchers on Bun: ${otherwise}`, { op });
  }
  if (deno !== undefined && globalThis.fetch !== (undiciFetch as unknown)) {
    throw new UnsupportedError(
      `Deno's own fetch ignores dispatchers: set globalThis.fetch to undici's fetch first, or ${otherwise}`,
      { op },
    );
  }
}
