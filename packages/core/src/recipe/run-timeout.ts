import { checkNumber } from "../arguments/ranges.ts";
import { linkSignals } from "../async/abort.ts";
import type { ErrorContext } from "../async/deadline.ts";
import { TimeoutError } from "../errors/client-errors.ts";
import { timers } from "../time/timers.ts";

/** The longest delay of a timer. */
const maxTimeoutMs = 2 ** 31 - 1;

/** Infinity is the same as no timeout. @throws InvalidArgumentError */
export function resolveRunTimeoutMs(given: number | undefined, context: ErrorContext): number | undefined {
  if (given === undefined || given === Number.POSITIVE_INFINITY) return undefined;
  checkNumber("runTimeoutMs", given, { above: 0, max: maxTimeoutMs }, context);
  return given;
}

/** Aborts when the callback has settled, to end a `pause()` that waits for it. A rejection counts as handled. */
export function settledSignal(running: Promise<unknown>): AbortSignal {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  running.then(abort, abort);
  return controller.signal;
}

/** The `runTimeoutMs` of one run. It starts when it is constructed. */
export class RunTimeout {
  /** In `performance.now()` milliseconds. */
  readonly deadline: number;
  /** Resolves when the timeout expires, which never happens after `stop()`. */
  readonly expired: Promise<void>;
  readonly stop: () => void;
  /** Lets the process exit before the timeout. */
  readonly unref: () => void;
  readonly #controller = new AbortController();
  readonly #expire: () => void;
  #error: TimeoutError | undefined;

  constructor(timeoutMs: number, leaseSignal: AbortSignal | undefined, path: string) {
    this.deadline = timers.performance.now() + timeoutMs;
    let resolve: () => void;
    this.expired = new Promise((done) => {
      resolve = done;
    });
    this.#expire = () => {
      this.#error ??= new TimeoutError(`run ${path}: timed out after ${timeoutMs} ms`, {
        op: "run",
        path,
        outcome: "unknown",
      });
      this.#controller.abort(this.#error);
      resolve();
    };
    const timer = timers.setTimeout(this.#expire, timeoutMs);
    const unsubscribe = linkSignals(this.#controller, leaseSignal);
    this.unref = () => void timer.unref();
    this.stop = () => {
      timers.clearTimeout(timer);
      unsubscribe();
    };
  }

  /** Aborts when the timeout expires or the lease is lost. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Undefined until the timeout has expired. */
  get error(): TimeoutError | undefined {
    return this.#error;
  }

  /** Checks the clock, because a callback that blocks the event loop delays the timer. */
  hasExpired(): boolean {
    if (timers.performance.now() >= this.deadline) this.#expire();
    return this.#error !== undefined;
  }

  /** @throws TimeoutError */
  assertNotExpired(): void {
    if (this.hasExpired()) throw this.#error as TimeoutError;
  }
}
