import { type Lease, LeaseLostError } from "@quorate/core";
import { onceAborted, RunTimeout } from "@quorate/core/internal";

/** The state that the leases of one run share. */
export class TimedRun {
  readonly #path: string;
  readonly timeout: RunTimeout;
  /** Aborts when no lease is in use after the timeout. */
  readonly idle: AbortController = new AbortController();
  /** Aborts when the grace period ends. */
  readonly abandoned: AbortController = new AbortController();
  readonly #leases = new Set<Lease>();
  /** Whether the callback ended in time. Nested leases that outlive it then have no timeout. */
  #isInTime = false;

  constructor(timeoutMs: number, path: string) {
    this.#path = path;
    this.timeout = new RunTimeout(timeoutMs, undefined, path);
  }

  get deadline(): number {
    return this.#isInTime ? Number.POSITIVE_INFINITY : this.timeout.deadline;
  }

  hasExpired(): boolean {
    return !this.#isInTime && this.timeout.hasExpired();
  }

  /** @returns whether the timeout has expired */
  stop(): boolean {
    this.#isInTime = !this.hasExpired();
    this.timeout.stop();
    this.#checkIdle();
    return !this.#isInTime;
  }

  addLease(lease: Lease): void {
    this.#leases.add(lease);
  }

  removeLease(lease: Lease): void {
    this.#leases.delete(lease);
    this.#checkIdle();
  }

  lostError(): LeaseLostError {
    const details = { reason: "deadline-passed", path: this.#path, cause: this.timeout.error } as const;
    return new LeaseLostError(`lock ${this.#path} is no longer held: runTimeoutMs has passed`, details);
  }

  unlessAbandoned<T>(running: Promise<T> | T): Promise<T> {
    const { signal } = this.abandoned;
    return new Promise((resolve, reject) => {
      const unsubscribe = onceAborted(signal, () => reject(signal.reason));
      Promise.resolve(running).finally(unsubscribe).then(resolve, reject);
    });
  }

  #checkIdle(): void {
    if (this.#leases.size === 0 && this.timeout.error !== undefined) this.idle.abort();
  }
}
