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
type Arguments = readonly unknown[];
/** Runs instead of a handler's method, and calls that method through `next`. */
type Hook = (args: Arguments, next: (args: Arguments) => unknown) => unknown;

/**
 * Wraps a handler so that it also notifies an observer. undici has two handler interfaces: the legacy one up to version
 * 6, which the `fetch` of version 7 still uses, and the one since version 7. Methods that the handler lacks must stay
 * undefined.
 */
export function observed(handler: Handler, observer: Observer): Handler {
  const hooks = hooksOf(observer);
  return new Proxy(handler, {
    get(target, key) {
      const value: unknown = Reflect.get(target, key, target);
      if (typeof value !== "function") return value;
      const hook = hooks.get(key);
      const next = (args: Arguments): unknown => Reflect.apply(value, target, args);
      return (...args: Arguments): unknown => (hook === undefined ? next(args) : hook(args, next));
    },
  });
}

function hooksOf(observer: Observer): ReadonlyMap<unknown, Hook> {
  let hasBegun = false;
  /** Stays false if the caller gave up before there was a connection, because undici then aborts at the start. */
  let isSent = false;
  let isOver = false;
  let status: number | undefined;
  /** The state of a legacy handler, which has no controller. */
  const legacy = { aborted: false, paused: false };
  const recordStatus = (code: unknown): void => {
    // Other 1xx statuses are informational and precede the final response.
    if ((code as number) >= 200 || code === 101) status = code as number;
  };
  const ended = (error?: Error, flow?: Flow): void => {
    const wasWaiting = isSent && flow?.paused !== true;
    if (!isOver) observer.ended({ status, error, isCancelled: flow?.aborted === true, wasWaiting });
    isOver = true;
  };
  const begin = (flow: Flow, start: () => unknown): unknown => {
    hasBegun = true;
    observer.started?.();
    const result = start();
    isSent = flow?.aborted !== true;
    return result;
  };
  const failed = (error: unknown, flow: Flow, passOn: () => unknown): unknown => {
    if (!hasBegun && observer.failedEarly(error as Error)) return undefined;
    ended(error as Error, flow);
    return passOn();
  };
  const onConnect: Hook = ([abort, ...rest], next) => {
    const observedAbort = (reason: unknown): void => {
      legacy.aborted = true;
      (abort as (reason: unknown) => void)(reason);
    };
    return begin(legacy, () => next([observedAbort, ...rest]));
  };
  const onHeaders: Hook = ([code, headers, resume, ...rest], next) => {
    recordStatus(code);
    const observedResume = (): void => {
      legacy.paused = false;
      (resume as () => void)();
    };
    return next([code, headers, observedResume, ...rest]);
  };
  const onData: Hook = (args, next) => {
    const result = next(args);
    legacy.paused = result === false;
    return result;
  };
  return new Map<unknown, Hook>([
    ["onConnect", onConnect],
    ["onHeaders", onHeaders],
    ["onData", onData],
    ["onUpgrade", (args, next) => (recordStatus(args[0]), ended(), next(args))],
    ["onComplete", (args, next) => (ended(), next(args))],
    ["onError", (args, next) => failed(args[0], legacy, () => next(args))],
    ["onRequestStart", (args, next) => begin(args[0] as Flow, () => next(args))],
    ["onResponseStart", (args, next) => (recordStatus(args[1]), next(args))],
    ["onRequestUpgrade", (args, next) => (recordStatus(args[1]), ended(), next(args))],
    ["onResponseEnd", (args, next) => (ended(), next(args))],
    ["onResponseError", (args, next) => failed(args[1], args[0] as Flow, () => next(args))],
  ]);
}

/** What the caller has done to a request, as undici's controller reports it. An early error has no controller. */
type Flow = { readonly aborted?: boolean; readonly paused?: boolean } | null | undefined;
