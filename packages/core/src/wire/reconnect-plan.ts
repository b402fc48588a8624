import { backoffMs } from "../retry/backoff.ts";
import type { RandomSource } from "../runtime/random.ts";
import { failoverMs } from "./heartbeat.ts";
import type { Candidate, ServerList } from "./server-list.ts";

/** The timing of one reconnect, derived from the time available. */
export interface Pace {
  /** The delay between the starts of two concurrent attempts. */
  readonly staggerMs: number;
  /** How long to wait for one server's ConnectResponse before moving on to another server that is ready. */
  readonly turnMs: number;
  /**
   * After this long, a second attempt at an unresponsive address is allowed, because the operating system retransmits a
   * lost SYN less and less often.
   */
  readonly duplicateAfterMs: number;
}

/**
 * RFC 8305 (happy eyeballs) starts the next attempt after 250 ms. When time is short, the client connects to all
 * addresses within a quarter of it, and requests the session from all of them within half of it. So it finds a healthy
 * server even if that server is last in the list.
 */
export function paceOf(remainingMs: number, addresses: number): Pace {
  const shareMs = remainingMs / Math.max(1, addresses);
  return {
    staggerMs: Math.min(250, shareMs / 4),
    turnMs: Math.min(500, shareMs / 2),
    duplicateAfterMs: Math.min(3_000, remainingMs / 3),
  };
}

/**
 * A period of short attempts, for an address that may be a load balancer. If one of its servers is silent, each new
 * connection is another chance to reach a healthy one.
 */
export interface Burst {
  /** The `performance.now()` at which it starts and ends. */
  readonly from: number;
  readonly until: number;
  /** The time for the first attempt. */
  readonly firstTurnMs: number;
}

/**
 * A burst is a last resort, because it drops a slow server as if it were silent. It starts when only the time for a
 * failover remains, and leaves about half of that time to its last attempt. Its seven attempts all reach the one
 * silent server of three in 0.05% of reconnects. Each lasts longer than the one before, so that a server that is far
 * away, or busy with the other clients of the silent one, still gets several chances.
 */
export function burstOf(now: number, remainingMs: number): Burst {
  const lastMs = Math.min(remainingMs, failoverMs);
  const from = now + remainingMs - lastMs;
  return { from, until: from + lastMs * 0.4, firstTurnMs: lastMs / 80 };
}

/** The facts about the current attempts that the next step depends on. */
export interface AttemptStatus {
  /** Whether an attempt has an open stream and is waiting to send its ConnectRequest. */
  readonly isReady: boolean;
  /** The `performance.now()` at which the next ConnectRequest may be sent; -Infinity if none is outstanding. */
  readonly turnEndsAt: number;
  /** Whether any attempt is in flight. */
  readonly isBusy?: boolean;
  isInFlight(candidate: Candidate): boolean;
}

export type Step =
  | { readonly name: "request" }
  | { readonly name: "connect"; readonly candidate: Candidate }
  | { readonly name: "wait"; readonly untilMs: number };

/**
 * Decides the next step of a reconnect: request the session from a server, connect to another server, or wait. It uses
 * no sockets or timers, and the caller passes in the time. The plan outlives a single reconnect, so that a server that
 * drops the connection right away counts as one more failure in its round.
 */
export class ReconnectPlan {
  readonly #servers: ServerList;
  readonly #random: RandomSource;
  #pace: Pace = paceOf(0, 1);
  #burst: Burst | undefined;
  #sessionTimeoutMs = 0;
  #nextConnectAt = Number.NEGATIVE_INFINITY;
  #isRoundOver = false;
  #failedRounds = 0;

  constructor(servers: ServerList, random: RandomSource) {
    this.#servers = servers;
    this.#random = random;
  }

  get pace(): Pace {
    return this.#pace;
  }

  /** The time for an attempt that started at `since` if a burst limits it, and otherwise Infinity. */
  burstTurnMs(now: number, since: number = now): number {
    const burst = this.#burst;
    if (burst === undefined || now < burst.from || since >= burst.until) return Number.POSITIVE_INFINITY;
    return burst.firstTurnMs + 0.5 * Math.max(0, since - burst.from);
  }

  /** Starts a reconnect. The session timeout limits the backoff between rounds. */
  begin(now: number, pace: Pace, sessionTimeoutMs: number, burst?: Burst): void {
    this.#pace = pace;
    this.#burst = burst;
    this.#sessionTimeoutMs = sessionTimeoutMs;
    if (!this.#isRoundOver) this.#nextConnectAt = now;
  }

  next(now: number, status: AttemptStatus): Step {
    if (status.isReady && status.turnEndsAt <= now) return { name: "request" };
    if (this.#nextConnectAt <= now) {
      const candidate = this.#nextCandidate(status);
      if (candidate !== undefined) {
        this.#nextConnectAt = now + Math.min(this.#pace.staggerMs, this.burstTurnMs(now));
        return { name: "connect", candidate };
      }
      this.#isRoundOver = true;
      this.#nextConnectAt = this.#nextRoundAt(now, status);
    }
    return {
      name: "wait",
      untilMs: status.isReady ? Math.min(this.#nextConnectAt, status.turnEndsAt) : this.#nextConnectAt,
    };
  }

  /** Call when an attempt has failed, so that the next one starts without waiting for the stagger delay. */
  failed(now: number): void {
    if (!this.#isRoundOver) this.#nextConnectAt = now;
  }

  /** Call when more servers were added to this round. The next attempt is due at `connectAt`. */
  serversAdded(connectAt: number): void {
    this.#isRoundOver = false;
    this.#nextConnectAt = Math.min(this.#nextConnectAt, connectAt);
  }

  /** Starts a round and resets the backoff. */
  startRound(connectAt: number): void {
    this.#isRoundOver = false;
    this.#failedRounds = 0;
    this.#nextConnectAt = connectAt;
  }

  #nextRoundAt(now: number, { isBusy }: AttemptStatus): number {
    const burstTurnMs = this.burstTurnMs(now);
    // Servers that reject a connection get the usual backoff, even in a burst.
    if (isBusy === true && Number.isFinite(burstTurnMs)) return now + burstTurnMs / 4;
    const at = now + roundBackoffMs(++this.#failedRounds, this.#sessionTimeoutMs, this.#random);
    return this.#burst !== undefined && now < this.#burst.from ? Math.min(at, this.#burst.from) : at;
  }

  #nextCandidate({ isInFlight }: AttemptStatus): Candidate | undefined {
    if (this.#isRoundOver) this.#servers.startRound();
    this.#isRoundOver = false;
    let candidate = this.#servers.next();
    while (candidate !== undefined && isInFlight(candidate)) candidate = this.#servers.next();
    return candidate;
  }
}

/**
 * The delay after `failedRounds` rounds through all servers. Jitter keeps the clients of a restarted ensemble from
 * reconnecting together. The delay is at most a tenth of the session timeout, so that the session does not expire
 * while the client waits.
 */
export function roundBackoffMs(failedRounds: number, sessionTimeoutMs: number, random: RandomSource): number {
  const maxMs = Math.min(1000, sessionTimeoutMs / 10);
  return backoffMs(failedRounds - 1, { initialMs: 50, maxMs, jitter: 0.5 }, random);
}
