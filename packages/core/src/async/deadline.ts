import { checkObject, checkOptions, describeValue, type OptionNames } from "../arguments/arguments.ts";
import { AbortedError, InvalidArgumentError, type Outcome, TimeoutError } from "../errors/client-errors.ts";
import { clampDelay, ignoresFakeTimers, timers } from "../time/timers.ts";
import { isMassAbort, onAbort } from "./abort.ts";

/** How long a caller is willing to wait. */
export interface CallOptions {
  /** Cancels the wait: the call rejects with AbortedError, whose cause is the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Milliseconds, at least 0; the call rejects with TimeoutError after that. It is then the only time limit, also for the wait for a server that
   * cannot be reached; Infinity waits as long as it takes. Default: the call has no limit of its own.
   */
  readonly timeoutMs?: number | undefined;
}

/** The call that the errors name. */
export interface ErrorContext {
  readonly op: string;
  readonly path?: string | undefined;
  /** The options that the call takes: an error names any other option. Default: their names are not checked. */
  readonly options?: OptionNames<object>;
  /** Called when a bound is hit. Default `"unknown"`. */
  readonly outcome?: () => Outcome;
  /** Whether the timeout applies even if the caller sets none. Fake timers then do not end it for a client that runs in real time. */
  readonly hasDefaultTimeout?: boolean;
}

/**
 * Runs `run` within bounds. The returned promise settles as soon as a bound is hit, even if `run` does not stop. `run` learns of the bound from its
 * signal, whose reason is the error thrown here, and goes on alone to clean up. Later errors of `run` are ignored; a later result goes to `discard`,
 * as the caller never sees it.
 *
 * @param tidyMs called when a bound is hit: how long the caller may wait for the clean-up, so that nothing is left when it learns of the bound.
 *   Default 0.
 * @throws InvalidArgumentError, AbortedError, TimeoutError
 */
export async function withDeadlineSignal<T>(
  callOptions: CallOptions,
  context: ErrorContext,
  run: (signal: AbortSignal) => Promise<T>,
  discard?: (value: T) => unknown,
  tidyMs: () => number = () => 0,
): Promise<T> {
  checkCallOptions(callOptions, context);
  const { signal, timeoutMs } = callOptions;
  if (signal?.aborted) throw aborted(signal, { ...context, outcome: () => "not-applied" });
  return new Promise<T>((resolve, reject) => {
    const controller = new AbortController();
    const stop = (error: Error): void => {
      settle();
      controller.abort(error);
      const waitMs = tidyMs();
      if (waitMs === 0) reject(error);
      else settledWithin(waitMs, tidying, () => reject(error));
    };
    const cancelTimeout =
      timeoutMs === undefined || timeoutMs === Number.POSITIVE_INFINITY
        ? undefined
        : startTimeout(() => stop(timedOut(timeoutMs, context)), clampDelay(timeoutMs), context);
    const settle = (): void => {
      cancelTimeout?.();
      unfollow();
    };
    const unfollow = onAbort(signal, () => stop(aborted(signal as AbortSignal, context)));
    let tidying: Promise<unknown> = Promise.resolve();
    tidying = started(run, controller.signal).then(
      (value) => {
        if (controller.signal.aborted) return discard?.(value);
        settle();
        return resolve(value);
      },
      (error: unknown) => {
        if (controller.signal.aborted) return;
        settle();
        reject(error);
      },
    );
  });
}

/** How long a test with fake timers can hold back a timeout at least, milliseconds of real time. */
const minHeldTimeoutMs = 1_000;

/**
 * A test with fake timers expects them to drive a call's `timeoutMs`. Real time ends the call too, so that it does not hang if the test never
 * advances them. @returns a function that cancels the timeout
 */
function startTimeout(expire: () => void, timeoutMs: number, { hasDefaultTimeout }: ErrorContext): () => void {
  const isFaked = hasDefaultTimeout !== true && ignoresFakeTimers();
  const timer = timers.setTimeout(expire, isFaked ? Math.max(timeoutMs, minHeldTimeoutMs) : timeoutMs);
  if (!isFaked) return () => timers.clearTimeout(timer);
  const { setTimeout: setFake, clearTimeout: clearFake } = globalThis;
  const fake = setFake(expire, timeoutMs);
  return () => {
    timers.clearTimeout(timer);
    clearFake(fake);
  };
}

/** Calls `done` once the work has settled, or after so many milliseconds. */
function settledWithin(ms: number, work: Promise<unknown>, done: () => void): void {
  const timer = timers.setTimeout(done, ms);
  const settled = (): void => {
    timers.clearTimeout(timer);
    done();
  };
  work.then(settled, settled);
}

/**
 * Like {@link withDeadlineSignal}, for functions that make calls of their own: one timer covers them all, and the inner bounds tell them whether it runs.
 * Without bounds, `run` starts at once and without overhead.
 */
export function withDeadline<T>(
  callOptions: CallOptions,
  context: ErrorContext,
  run: (inner: CallOptions) => Promise<T>,
  discard?: (value: T) => unknown,
  tidyMs?: () => number,
): Promise<T> {
  try {
    checkNames(callOptions, context);
    if (callOptions.signal === undefined && callOptions.timeoutMs === undefined) return run({});
  } catch (error) {
    return Promise.reject(error);
  }
  const timeoutMs = callOptions.timeoutMs === undefined ? undefined : Number.POSITIVE_INFINITY;
  return withDeadlineSignal(callOptions, context, (signal) => run({ signal, timeoutMs }), discard, tidyMs);
}

/**
 * Like {@link withDeadline}, but without a timeout `run` gets the caller's own signal. An inner AbortController would be most of the cost of a waiting call.
 * That signal outlives the call and has the caller's reason, so `run` must remove its listeners when it ends.
 */
export function withCallerSignal<T>(
  callOptions: CallOptions,
  context: ErrorContext,
  run: (inner: CallOptions) => Promise<T>,
): Promise<T> {
  const signal = callOptions?.signal;
  if (signal === undefined || callOptions.timeoutMs !== undefined) return withDeadline(callOptions, context, run);
  return new Promise((resolve, reject) => {
    checkCallOptions(callOptions, context);
    if (signal.aborted) throw aborted(signal, { ...context, outcome: () => "not-applied" });
    const off = onAbort(signal, () => reject(aborted(signal, context)));
    // After an abort, neither of these has an effect.
    started(() => run({ signal }), signal).then(
      (value) => {
        off();
        resolve(value);
      },
      (error: unknown) => {
        off();
        reject(error);
      },
    );
  });
}

/** Runs at once, and turns an error before the first await into a rejection too. */
async function started<T>(run: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
  return run(signal);
}

/**
 * @throws InvalidArgumentError
 */
export function checkCallOptions(callOptions: CallOptions, context: ErrorContext): void {
  const { op, path } = context;
  checkNames(callOptions, context);
  const { signal, timeoutMs } = callOptions;
  if (timeoutMs !== undefined && !(typeof timeoutMs === "number" && timeoutMs >= 0)) {
    const message = `timeoutMs ${describeValue(timeoutMs)} is not a number of milliseconds from 0 up`;
    throw new InvalidArgumentError(message, { op, path });
  }
  // Checks the shape, because there are other implementations than the global one.
  if (signal !== undefined && typeof signal?.aborted !== "boolean") {
    throw new InvalidArgumentError("signal is not an AbortSignal", { op, path });
  }
}

function checkNames(callOptions: CallOptions, { op, path, options }: ErrorContext): void {
  if (options === undefined) checkObject(callOptions, { op, path });
  else checkOptions(callOptions, options, { op, path });
}

/** The error of a call whose signal has aborted. */
export function aborted(signal: AbortSignal, context: ErrorContext): AbortedError {
  // Capturing a stack is half the cost of an abort. An inner call's error never reaches the caller, and the calls of a mass abort share one stack,
  // which the cause has.
  const isInner = signal.reason instanceof AbortedError || signal.reason instanceof TimeoutError;
  const { stackTraceLimit } = Error;
  const { op, path, outcome } = details(context);
  if (isInner || isMassAbort(signal)) Reflect.set(Error, "stackTraceLimit", 0);
  try {
    return new AbortedError(`${describe(context)}: aborted by the caller's signal`, {
      op,
      path,
      outcome,
      cause: signal.reason,
    });
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}

function timedOut(timeoutMs: number, context: ErrorContext): TimeoutError {
  return new TimeoutError(`${describe(context)}: not done within ${timeoutMs} ms`, details(context));
}

function describe({ op, path }: ErrorContext): string {
  return path === undefined ? op : `${op} ${path}`;
}

function details({ op, path, outcome }: ErrorContext): { op: string; path: string | undefined; outcome: Outcome } {
  return { op, path, outcome: outcome?.() ?? "unknown" };
}
