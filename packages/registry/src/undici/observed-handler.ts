import { Dispatcher } from "undici";

/** The end of one request, reported once. */
export interface RequestEnd {
  /** Undefined if no final response arrived. */
  readonly status: number | undefined;
  readonly error: Error | undefined;
  /** Whether the caller aborted the request. */
  readonly isCancelled: boolean;
}

export interface Observer {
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
      return (...args: Arguments): unknown => {
        const passedOn = hook === undefined ? args : hook(args);
        return passedOn === undefined ? undefined : Reflect.apply(value, target, passedOn);
      };
    },
  });
}

/**
 * Hooks that run before each handler method. A hook returns the arguments to pass on, or undefined to suppress the
 * call.
 */
function hooksOf(observer: Observer): ReadonlyMap<unknown, (args: Arguments) => Arguments | undefined> {
  let hasBegun = false;
  let isAborted = false;
  let isOver = false;
  let status: number | undefined;
  const began = (args: Arguments): Arguments => {
    hasBegun = true;
    return args;
  };
  const recordStatus = (code: unknown): void => {
    // Other 1xx statuses are informational and precede the final response.
    if ((code as number) >= 200 || code === 101) status = code as number;
  };
  const ended = (error?: Error, isCancelled = false): void => {
    if (!isOver) observer.ended({ status, error, isCancelled });
    isOver = true;
  };
  const upgraded = (code: unknown, args: Arguments): Arguments => {
    recordStatus(code);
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
    ["onHeaders", (args) => (recordStatus(args[0]), args)],
    ["onUpgrade", (args) => upgraded(args[0], args)],
    ["onComplete", (args) => (ended(), args)],
    ["onError", (args) => failed(args[0] as Error, isAborted, args)],
    ["onRequestStart", began],
    ["onResponseStart", (args) => (recordStatus(args[1]), args)],
    ["onRequestUpgrade", (args) => upgraded(args[1], args)],
    ["onResponseEnd", (args) => (ended(), args)],
    ["onResponseError", (args) => failed(args[1] as Error, isAbortedBy(args[0]), args)],
  ]);
}

function isAbortedBy(controller: unknown): boolean {
  return (controller as { readonly aborted?: unknown } | null | undefined)?.aborted === true;
}
