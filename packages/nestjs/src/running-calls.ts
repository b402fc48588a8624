import { resolvesWithin } from "@quorate/core/internal";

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
  waitForAll(timeoutMs: number): Promise<boolean> {
    return resolvesWithin(timeoutMs, this.#settled());
  }

  async #settled(): Promise<void> {
    while (this.#names.size > 0) await Promise.allSettled(this.#names.keys());
  }
}
