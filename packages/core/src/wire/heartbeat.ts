import { timers } from "../time/timers.ts";

/**
 * The longest time that one search for another server takes while most of them serve. Milliseconds. Measured on three real servers: 1 s with two of
 * them silent, 0.3 s if each name takes 5 s to look up, 1 s over the election of a new leader.
 */
const searchMs = 2000;

/**
 * How long a connection may owe an answer before it counts as dead. Milliseconds.
 *
 * A shorter pause of the server costs nothing: its answers come late. So the server gets as long as the session can spare: the time until the local
 * deadline, less the time since the last ping and the time for a search. A short session cannot spare that much: it gives half of the time that is
 * left after the last ping. With the defaults the server gets 3.8 s of 10 s, and more than half of a long timeout. Java's client waits for two
 * thirds, and then has no time left to find another server.
 *
 * @param lastsMs from the moment an acknowledged request was sent until the client gives up the session
 */
export function answerWithinMs(sessionTimeoutMs: number, lastsMs: number = (sessionTimeoutMs * 3) / 4): number {
  const spareMs = Math.max(0, lastsMs - pingEveryMs(sessionTimeoutMs));
  return Math.max(spareMs - searchMs, spareMs / 2);
}

export function pingEveryMs(sessionTimeoutMs: number): number {
  return sessionTimeoutMs / 6;
}

/** The connection that a {@link Heartbeat} watches. */
export interface Heart {
  /** `performance.now()` of the last write. */
  readonly lastSentAt: number;
  /** `performance.now()` of the last bytes received. */
  readonly lastReceivedAt: number;
  /** `performance.now()` of the write of the oldest request without an answer. */
  readonly unansweredSince: number | undefined;
  ping(): void;
  /** Called after the server was silent for this long. */
  dead(silentMs: number): void;
}

/**
 * Keeps a connection proven alive: sends a ping when nothing was sent for a sixth of the session timeout, and counts the connection as dead when a
 * request has had no answer for too long and no byte came for as long. Any byte counts as life: a large reply may be on its way for longer.
 */
export class Heartbeat {
  readonly #heart: Heart;
  readonly #pingEveryMs: number;
  readonly #answerWithinMs: number;
  #timer: NodeJS.Timeout | undefined;
  #lastLook: NodeJS.Immediate | undefined;

  /** @param withinMs see `answerWithinMs`, which gives the default */
  constructor(heart: Heart, sessionTimeoutMs: number, withinMs: number = answerWithinMs(sessionTimeoutMs)) {
    this.#heart = heart;
    this.#pingEveryMs = pingEveryMs(sessionTimeoutMs);
    this.#answerWithinMs = withinMs;
    this.#schedule(timers.performance.now());
  }

  stop(): void {
    timers.clearTimeout(this.#timer);
    timers.clearImmediate(this.#lastLook);
  }

  #beat(): void {
    const now = timers.performance.now();
    if (now >= this.#deadAt()) {
      // After a stall of this process the answer may lie in the socket's buffer: the event loop reads once before the verdict.
      this.#lastLook = timers.setImmediate(() => this.#verdict());
      return;
    }
    if (now - this.#heart.lastSentAt >= this.#pingEveryMs) this.#heart.ping();
    this.#schedule(now);
  }

  #verdict(): void {
    const now = timers.performance.now();
    if (now >= this.#deadAt()) this.#heart.dead(now - this.#silentSince());
    else this.#schedule(now);
  }

  #schedule(now: number): void {
    const dueAt = Math.min(this.#heart.lastSentAt + this.#pingEveryMs, this.#deadAt());
    // This rounds up, as timers take whole milliseconds and must not fire just before the time is due.
    this.#timer = timers.setTimeout(() => this.#beat(), Math.max(1, Math.ceil(dueAt - now)));
  }

  #silentSince(): number {
    return Math.max(this.#heart.unansweredSince ?? Number.POSITIVE_INFINITY, this.#heart.lastReceivedAt);
  }

  #deadAt(): number {
    return this.#silentSince() + this.#answerWithinMs;
  }
}
