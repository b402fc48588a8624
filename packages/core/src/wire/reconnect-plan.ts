import { backoffMs } from "../retry/backoff.ts";
import type { RandomSource } from "../runtime/random.ts";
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
 * The moments at which three quick attempts end. An unresponsive address may be a load balancer with one silent server,
 * and then each new connection is another chance to reach a healthy one. It may also be a slow server, so the burst
 * normally takes less than 200 ms, and never more than half of the remaining time.
 *
 * @param latencyMs the lowest latency so far; no shorter attempt can succeed
 */
export function burstOf(now: number, remainingMs: number, latencyMs: number): number[] {
  const turnMs = Math.max(Math.min(60, remainingMs / 20), 1.25 * latencyMs);
  return [turnMs, 2 * turnMs, 3 * turnMs].filter((ms) => ms <= remainingMs / 2).map((ms) => now + ms);
}

/** The facts about the current attempts that the next step depends on. */
export interface AttemptStatus {
  /** Whether an attempt has an open stream and is waiting to send its ConnectRequest. */
  readonly isReady: boolean;
  /** The `performance.now()` at which the next ConnectRequest may be sent; -Infinity if none is outstanding. */
  readonly turnEndsAt: number;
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
  #scheduledRounds: readonly number[] = [];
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

  /** Starts a reconnect. The session timeout limits the backoff between rounds. */
  begin(now: number, pace: Pace, sessionTimeoutMs: number): void {
    this.#pace = pace;
    this.#scheduledRounds = [];
    this.#sessionTimeoutMs = sessionTimeoutMs;
    if (!this.#isRoundOver) this.#nextConnectAt = now;
  }

  /** Starts a round at each of these moments, regardless of the backoff. */
  scheduleRounds(moments: readonly number[]): void {
    this.#scheduledRounds = moments;
  }

  /** How long a lookup may delay the use of cached addresses. */
  lookupMs(now: number): number {
    return Math.min(this.#pace.staggerMs, ...this.#scheduledRounds.map((at) => Math.max(0, at - now) / 4));
  }

  next(now: number, status: AttemptStatus): Step {
    if (this.#scheduledRounds.some((at) => at <= now)) {
      this.#scheduledRounds = this.#scheduledRounds.filter((at) => at > now);
      this.#nextConnectAt = now;
      this.#isRoundOver = true;
    }
    if (status.isReady && status.turnEndsAt <= now) return { name: "request" };
    if (this.#nextConnectAt <= now) {
      const candidate = this.#nextCandidate(status);
      if (candidate !== undefined) {
        this.#nextConnectAt = now + this.#pace.staggerMs;
        return { name: "connect", candidate };
      }
      this.#isRoundOver = true;
      this.#failedRounds++;
      this.#nextConnectAt = now + roundBackoffMs(this.#failedRounds, this.#sessionTimeoutMs, this.#random);
    }
    const connectAt = Math.min(this.#nextConnectAt, ...this.#scheduledRounds);
    return { name: "wait", untilMs: status.isReady ? Math.min(connectAt, status.turnEndsAt) : connectAt };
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
