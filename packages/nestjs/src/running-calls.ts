import { pause } from "@quorate/core/internal";

/** The calls of decorated methods that shutdown has to wait for. */
export class RunningCalls {
  readonly #names = new Map<Promise<unknown>, string>();

  /** The methods that are still running. */
  get names(): string[] {
    return [...new Set(this.#names.values())];
  }

  /** Resolves or rejects as `call` does. */
  async track<T>(name: string, call: Promise<T>): Promise<T> {
    this.#names.set(call, name);
    try {
      return await call;
    } finally {
      this.#names.delete(call);
    }
  }

  /** Resolves with true when no call is running, or with false after the timeout. */
  async waitForAll(timeoutMs: number): Promise<boolean> {
    const done = new AbortController();
    const isIdle = await Promise.race([this.#settled(done.signal), pause(timeoutMs, done.signal)]);
    done.abort();
    return isIdle === true;
  }

  async #settled(signal: AbortSignal): Promise<true> {
    while (this.#names.size > 0 && !signal.aborted) await Promise.allSettled(this.#names.keys());
    return true;
  }
}
