import { TimeoutError } from "@quorate/core";
import { onceAborted, timers } from "@quorate/core/internal";

/** The `runTimeoutMs` of one run. It starts when it is constructed. */
export class RunTimeout {
  /** In `performance.now()` milliseconds. */
  readonly deadline: number;
  /** Resolves when the timeout expires, which never happens after `stop()`. */
  readonly expired: Promise<void>;
  readonly stop: () => void;
  readonly #controller = new AbortController();
  readonly #expire: () => void;
  #error: TimeoutError | undefined;

  constructor(timeoutMs: number, leaseSignal: AbortSignal, path: string) {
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
    const unsubscribe = onceAborted(leaseSignal, () => this.#controller.abort(leaseSignal.reason));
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

  /** Checks the clock, because a callback that blocks the event loop delays the timer. @throws TimeoutError */
  assertNotExpired(): void {
    if (timers.performance.now() >= this.deadline) this.#expire();
    if (this.#error !== undefined) throw this.#error;
  }
}
