import type { Logger } from "@quorate/core";
import { onceAborted, slowStopMs, waitForCallback } from "@quorate/core/internal";
import type { LatchTerm } from "./term.ts";

interface SupervisorOptions {
  /** Names the term in warnings. */
  readonly subject: string;
  readonly logger: Logger;
  readonly drainTimeoutMs: number | undefined;
  /** Aborts when `run()` or `terms()` must end. */
  readonly stop: AbortSignal;
  /** Aborts when the health check fails. */
  readonly unhealthy: AbortSignal | undefined;
  readonly sessionEnded: AbortSignal;
  /** Returns a signal that aborts when the client has closed. */
  readonly closed: () => AbortSignal;
}

/** Until `release()`, ends one term on a stop or a failed health check, and enforces `drainTimeoutMs`. */
export class TermSupervisor {
  readonly term: LatchTerm;
  readonly sessionEnded: AbortSignal;
  readonly #options: SupervisorOptions;
  readonly #workEnded = new AbortController();
  readonly #removeListeners: readonly (() => void)[];
  #drainTimeoutMs: number | undefined;

  constructor(term: LatchTerm, options: SupervisorOptions) {
    this.term = term;
    this.sessionEnded = options.sessionEnded;
    this.#options = options;
    this.#drainTimeoutMs = options.drainTimeoutMs;
    onceAborted(term.signal, () => void this.#releaseIfOverdue());
    this.#removeListeners = [
      onceAborted(options.stop, () => void this.#stop()),
      onceAborted(options.unhealthy, () => this.#stepDownUnhealthy()),
    ];
  }

  /** Also for a lost term: after a disconnect it may still have its znode, which would block all other candidates. */
  release(): Promise<void> {
    for (const remove of this.#removeListeners) remove();
    this.#workEnded.abort();
    return this.term[Symbol.asyncDispose]();
  }

  /**
   * Limits the other candidates' wait for the callback to `drainTimeoutMs` after `term.signal` has aborted, and logs the
   * warning. Even a lost term blocks them, because it keeps its znode while its session lives.
   */
  async #releaseIfOverdue(): Promise<void> {
    const { term } = this;
    const { closed, logger } = this.#options;
    const signal = term.state === "stopped" ? undefined : closed();
    const hasEnded = await waitForCallback({ ...this.#waitOptions(), signal, term, logger });
    if (!hasEnded) await term[Symbol.asyncDispose]();
  }

  /** Limits the caller's wait for the callback in the same way, from the moment of an abort or a drain. */
  async #stop(): Promise<void> {
    this.term.requestStop(this.#options.stop.reason);
    const hasEnded = await waitForCallback(this.#waitOptions());
    if (!hasEnded) await this.term.abandon();
  }

  #stepDownUnhealthy(): void {
    if (this.term.isReleased) return;
    // The cause of the failure, such as a database that hangs, may also keep the callback from ending.
    if (this.term.state === "active") this.#drainTimeoutMs ??= slowStopMs;
    this.term.stepDown("is ending: its health check failed");
  }

  #waitOptions(): Parameters<typeof waitForCallback>[0] {
    const { sessionEnded, subject } = this.#options;
    return { ended: this.#workEnded.signal, sessionEnded, drainTimeoutMs: this.#drainTimeoutMs, subject };
  }
}
