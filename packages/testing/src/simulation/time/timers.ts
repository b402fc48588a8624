import { realTimers } from "@quorate/core/internal";
import type { Alarm, Host } from "./host.ts";
import type { ScheduledEvent } from "./schedule.ts";

type Callback = (...args: unknown[]) => void;

/** The object that `setTimeout`, `setInterval` and `setImmediate` return in a world. */
class SimulatedTimer implements Alarm {
  readonly #host: Host;
  readonly #delayMs: number;
  readonly #repeats: boolean;
  readonly #callback: Callback;
  readonly #args: readonly unknown[];
  #isReferenced = true;
  dueAt = 0;
  event: ScheduledEvent | undefined;

  constructor(host: Host, delayMs: number, repeats: boolean, callback: Callback, args: readonly unknown[]) {
    this.#host = host;
    this.#delayMs = delayMs;
    this.#repeats = repeats;
    this.#callback = callback;
    this.#args = args;
    this.refresh();
  }

  fire(): void {
    if (this.#repeats) this.refresh();
    this.#callback(...this.#args);
  }

  ref(): this {
    this.#isReferenced = true;
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    return this;
  }

  hasRef(): boolean {
    return this.#isReferenced;
  }

  refresh(): this {
    this.#host.set(this, this.#delayMs);
    return this;
  }

  close(): this {
    this.#host.cancel(this);
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  [Symbol.toPrimitive](): number {
    return timerIds.idOf(this);
  }
}

/** Programs may convert a timer to a number, and clear it by that number. */
class TimerIds {
  readonly #ids = new WeakMap<SimulatedTimer, number>();
  readonly #timers = new Map<number, WeakRef<SimulatedTimer>>();
  #last = 0;

  idOf(timer: SimulatedTimer): number {
    const known = this.#ids.get(timer);
    if (known !== undefined) return known;
    const id = ++this.#last;
    this.#ids.set(timer, id);
    this.#timers.set(id, new WeakRef(timer));
    return id;
  }

  find(id: number): SimulatedTimer | undefined {
    return this.#timers.get(id)?.deref();
  }
}

const timerIds = new TimerIds();

/** Reads a delay as Node.js does: anything but a number from 1 to 2^31-1 becomes 1. */
function delayOf(delayMs: unknown): number {
  const ms = Number(delayMs);
  return ms >= 1 && ms <= 2 ** 31 - 1 ? Math.trunc(ms) : 1;
}

/** Simulated Node.js timer functions. Each timer belongs to the host that creates it. */
export function timersOf(current: () => Host): Readonly<Record<string, (...args: never[]) => unknown>> {
  const start = (delayMs: number, repeats: boolean, callback: Callback, args: unknown[]): SimulatedTimer =>
    new SimulatedTimer(current(), delayMs, repeats, callback, args);
  const clear = (timer: unknown): void => {
    if (timer instanceof SimulatedTimer) timer.close();
    else if (typeof timer === "object") realTimers.clearTimeout(timer as NodeJS.Timeout);
    else if (timer !== undefined) timerIds.find(Number(timer))?.close();
  };
  return {
    setTimeout: (callback: Callback, delayMs?: unknown, ...args: unknown[]) =>
      start(delayOf(delayMs), false, callback, args),
    setInterval: (callback: Callback, delayMs?: unknown, ...args: unknown[]) =>
      start(delayOf(delayMs), true, callback, args),
    setImmediate: (callback: Callback, ...args: unknown[]) => start(0, false, callback, args),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
  };
}

interface Waiting {
  readonly signal?: AbortSignal;
}

/**
 * `node:timers/promises`, implemented with the global timers that are installed at call time, so that it uses their
 * clock.
 */
export const promisedTimers = {
  setTimeout: <T>(delayMs?: number, value?: T, options: Waiting = {}): Promise<T | undefined> =>
    settled(
      (done) => {
        const timer = setTimeout(done, delayMs);
        return () => clearTimeout(timer);
      },
      value,
      options,
    ),
  setImmediate: <T>(value?: T, options: Waiting = {}): Promise<T | undefined> =>
    settled(
      (done) => {
        const timer = setImmediate(done);
        return () => clearImmediate(timer);
      },
      value,
      options,
    ),
  async *setInterval<T>(delayMs?: number, value?: T, options: Waiting = {}): AsyncGenerator<T | undefined, void> {
    for (;;) yield await promisedTimers.setTimeout(delayMs, value, options);
  },
};

export function abortedAfter(delayMs: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(
    () => controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError")),
    delayMs,
  );
  return controller.signal;
}

function settled<T>(
  start: (done: () => void) => () => void,
  value: T | undefined,
  { signal }: Waiting,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) return reject(aborted(signal));
    const onAbort = (): void => {
      stop();
      reject(aborted(signal));
    };
    const stop = start(() => {
      signal?.removeEventListener("abort", onAbort);
      resolve(value);
    });
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

function aborted(signal: AbortSignal | undefined): Error {
  const error = new Error("The operation was aborted", { cause: signal?.reason });
  return Object.assign(error, { name: "AbortError", code: "ABORT_ERR" });
}
