import { Dispatcher } from "undici";

/** The end of one request, reported once. */
export interface RequestEnd {
  /** Undefined if no final response arrived. */
  readonly status: number | undefined;
  readonly error: Error | undefined;
  /** Whether the caller aborted the request. */
  readonly isCancelled: boolean;
  /** Whether the request waited for the server: it was sent, and the caller had not paused the response. */
  readonly wasWaiting: boolean;
}

export interface Observer {
  /** Called when the request has a connection. */
  started?(): void;
  ended(end: RequestEnd): void;
  /**
   * Called if the request failed before anything was sent.
   *
   * @returns true if the observer handles the error, which hides it from the caller
   */
  failedEarly(error: Error): boolean;
}

/** Derived from `dispatch`, because undici has changed the type's name. */
export type Handler = Parameters<Dispatcher["dispatch"]>[1];
type Method = (...args: unknown[]) => unknown;

/**
 * Wraps a handler so that it also notifies an observer. undici has two handler interfaces: the legacy one up to version
 * 6, which the `fetch` of version 7 still uses, and the one since version 7. Methods that the handler lacks must stay
 * undefined.
 */
export function observed(handler: Handler, observer: Observer): Handler {
  return new Proxy(handler, new Observation(observer));
}

/** The state of one request, which intercepts the calls of its handler. */
class Observation implements ProxyHandler<Handler> {
  readonly #observer: Observer;
  /** The state of a legacy handler, which has no controller. */
  readonly #legacy = { aborted: false, paused: false };
  #hasBegun = false;
  /** Stays false if the caller gave up before there was a connection, because undici then aborts at the start. */
  #isSent = false;
  #isOver = false;
  #status: number | undefined;

  constructor(observer: Observer) {
    this.#observer = observer;
  }

  get(handler: Handler, key: string | symbol): unknown {
    const value: unknown = handler[key as keyof Handler];
    if (typeof value !== "function") return value;
    return (...args: unknown[]) => this.#intercept(key, args, () => value.apply(handler, args));
  }

  /** @param next calls the handler's method with `args`, including any that were replaced */
  #intercept(key: string | symbol, args: unknown[], next: () => unknown): unknown {
    const legacy = this.#legacy;
    switch (key) {
      case "onConnect":
        args[0] = precededBy(() => (legacy.aborted = true), args[0] as Method);
        return this.#begin(legacy, next);
      case "onRequestStart":
        return this.#begin(args[0] as Flow, next);
      case "onHeaders":
        args[2] = precededBy(() => (legacy.paused = false), args[2] as Method);
        this.#recordStatus(args[0]);
        return next();
      case "onResponseStart":
        this.#recordStatus(args[1]);
        return next();
      case "onData": {
        const result = next();
        legacy.paused = result === false;
        return result;
      }
      case "onUpgrade":
      case "onRequestUpgrade":
        this.#recordStatus(args[key === "onUpgrade" ? 0 : 1]);
        return this.#end(next);
      case "onComplete":
      case "onResponseEnd":
        return this.#end(next);
      case "onError":
        return this.#fail(next, args[0] as Error, legacy);
      case "onResponseError":
        return this.#fail(next, args[1] as Error, args[0] as Flow);
      default:
        return next();
    }
  }

  #begin(flow: Flow, next: () => unknown): unknown {
    this.#hasBegun = true;
    this.#observer.started?.();
    const result = next();
    this.#isSent = flow?.aborted !== true;
    return result;
  }

  #recordStatus(code: unknown): void {
    // Other 1xx statuses are informational and precede the final response.
    if ((code as number) >= 200 || code === 101) this.#status = code as number;
  }

  #fail(next: () => unknown, error: Error, flow: Flow): unknown {
    return !this.#hasBegun && this.#observer.failedEarly(error) ? undefined : this.#end(next, error, flow);
  }

  #end(next: () => unknown, error?: Error, flow?: Flow): unknown {
    const [isCancelled, wasWaiting] = [flow?.aborted === true, this.#isSent && flow?.paused !== true];
    if (!this.#isOver) this.#observer.ended({ status: this.#status, error, isCancelled, wasWaiting });
    this.#isOver = true;
    return next();
  }
}

function precededBy(record: () => void, method: Method): Method {
  return (...args) => (record(), method(...args));
}

/** What the caller has done to a request, as undici's controller reports it. An early error has no controller. */
type Flow = { readonly aborted?: boolean; readonly paused?: boolean } | null | undefined;
