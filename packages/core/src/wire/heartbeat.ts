import { timers } from "../time/timers.ts";

/**
 * The time to allow for a failover while most servers are healthy. Measured on three real servers: 1 s with two of them
 * unresponsive, 0.3 s if each DNS lookup takes 5 s, and 1 s during a leader election.
 */
export const failoverMs = 2000;

/**
 * How long a response may be outstanding before the connection counts as dead, in milliseconds.
 *
 * A shorter server pause does no harm, since the responses merely arrive late. So the server gets all the time that the
 * session can spare: the time until the local deadline, minus one ping interval and the time for a failover. A short
 * session cannot spare that much, and allows half of the time that remains after the ping interval. With the defaults,
 * this is 3.8 s of a 10 s timeout, and more than half of a long timeout. The Java client waits for two thirds, which
 * leaves it no time to find another server.
 *
 * @param lifetimeMs the time from sending an acknowledged request until the client considers the session lost
 */
export function responseTimeoutMs(sessionTimeoutMs: number, lifetimeMs: number = (sessionTimeoutMs * 3) / 4): number {
  const spareMs = Math.max(0, lifetimeMs - pingIntervalMs(sessionTimeoutMs));
  return Math.max(spareMs - failoverMs, spareMs / 2);
}

export function pingIntervalMs(sessionTimeoutMs: number): number {
  return sessionTimeoutMs / 6;
}

/** The connection that a {@link Heartbeat} monitors. */
export interface HeartbeatTarget {
  /** `performance.now()` of the last write that makes a ping unnecessary. */
  readonly lastSentAt: number;
  /** `performance.now()` of the last bytes received. */
  readonly lastReceivedAt: number;
  /** `performance.now()` at which the oldest request without a response was sent. */
  readonly unansweredSince: number | undefined;
  ping(): void;
  /** Called when the server has been silent for too long. */
  dead(silentMs: number): void;
}

/**
 * Detects a dead connection. Sends a ping a sixth of the session timeout after `lastSentAt`. Declares the
 * connection dead when a response is overdue and no bytes have arrived for just as long. Any byte counts, because a
 * large reply may take longer than that to arrive.
 */
export class Heartbeat {
  readonly #target: HeartbeatTarget;
  readonly #pingIntervalMs: number;
  readonly #timeoutMs: number;
  #timer: NodeJS.Timeout | undefined;
  #finalCheck: NodeJS.Immediate | undefined;

  /** @param timeoutMs how long a response may be outstanding; see `responseTimeoutMs` for the default */
  constructor(
    target: HeartbeatTarget,
    sessionTimeoutMs: number,
    timeoutMs: number = responseTimeoutMs(sessionTimeoutMs),
  ) {
    this.#target = target;
    this.#pingIntervalMs = pingIntervalMs(sessionTimeoutMs);
    this.#timeoutMs = timeoutMs;
    this.#schedule(timers.performance.now());
  }

  stop(): void {
    timers.clearTimeout(this.#timer);
    timers.clearImmediate(this.#finalCheck);
  }

  #beat(): void {
    const now = timers.performance.now();
    if (now >= this.#deadAt()) {
      // After this process was stalled, the response may already be in the socket's buffer. Let the event loop poll
      // once before deciding.
      this.#finalCheck = timers.setImmediate(() => this.#checkDead());
      return;
    }
    if (now - this.#target.lastSentAt >= this.#pingIntervalMs) this.#target.ping();
    this.#schedule(now);
  }

  #checkDead(): void {
    const now = timers.performance.now();
    if (now >= this.#deadAt()) this.#target.dead(now - this.#silentSince());
    else this.#schedule(now);
  }

  #schedule(now: number): void {
    const dueAt = Math.min(this.#target.lastSentAt + this.#pingIntervalMs, this.#deadAt());
    // Round up, because timers use whole milliseconds and must not fire early.
    this.#timer = timers.setTimeout(() => this.#beat(), Math.max(1, Math.ceil(dueAt - now)));
  }

  #silentSince(): number {
    return Math.max(this.#target.unansweredSince ?? Number.POSITIVE_INFINITY, this.#target.lastReceivedAt);
  }

  #deadAt(): number {
    return this.#silentSince() + this.#timeoutMs;
  }
}
