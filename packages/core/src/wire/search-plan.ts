import type { RandomSource } from "../runtime/random.ts";
import { backoffMs } from "../retry/backoff.ts";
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
  readonly againMs: number;
}

/**
 * RFC 8305 (happy eyeballs) starts the next attempt after 250 ms. When time is short, the client connects to all
 * addresses within a quarter of it, and requests the session from all of them within half of it. So it finds a healthy
 * server even if that server is last in the list.
 */
export function paceOf(leftMs: number, addresses: number): Pace {
  const shareMs = leftMs / Math.max(1, addresses);
  return {
    staggerMs: Math.min(250, shareMs / 4),
    turnMs: Math.min(500, shareMs / 2),
    againMs: Math.min(3_000, leftMs / 3),
  };
}

/** The facts about the current attempts that the next step depends on. */
export interface Scene {
  /** Whether an attempt has an open stream and is waiting to send its ConnectRequest. */
  readonly isReady: boolean;
  /** The `performance.now()` at which the next ConnectRequest may be sent; -Infinity if none is outstanding. */
  readonly turnEndsAt: number;
  isUnderWay(candidate: Candidate): boolean;
}

export type Step =
  | { readonly name: "ask" }
  | { readonly name: "call"; readonly candidate: Candidate }
  | { readonly name: "wait"; readonly untilMs: number };

/**
 * Decides the next step of a reconnect: request the session from a server, connect to another server, or wait. It uses
 * no sockets or timers, and the caller passes in the time. The plan outlives a single reconnect, so that a server that
 * drops the connection right away counts as one more failure in its round.
 */
export class SearchPlan {
  readonly #servers: ServerList;
  readonly #random: RandomSource;
  #pace: Pace = paceOf(0, 1);
  #sessionTimeoutMs = 0;
  #nextCallAt = Number.NEGATIVE_INFINITY;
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
    this.#sessionTimeoutMs = sessionTimeoutMs;
    if (!this.#isRoundOver) this.#nextCallAt = now;
  }

  next(now: number, scene: Scene): Step {
    if (scene.isReady && scene.turnEndsAt <= now) return { name: "ask" };
    if (this.#nextCallAt <= now) {
      const candidate = this.#draw(scene);
      if (candidate !== undefined) {
        this.#nextCallAt = now + this.#pace.staggerMs;
        return { name: "call", candidate };
      }
      this.#isRoundOver = true;
      this.#failedRounds++;
      this.#nextCallAt = now + roundBackoffMs(this.#failedRounds, this.#sessionTimeoutMs, this.#random);
    }
    return { name: "wait", untilMs: scene.isReady ? Math.min(this.#nextCallAt, scene.turnEndsAt) : this.#nextCallAt };
  }

  /** Call when an attempt has failed, so that the next one starts without waiting for the stagger delay. */
  failed(now: number): void {
    if (!this.#isRoundOver) this.#nextCallAt = now;
  }

  /** Call when more servers were added to this round. The next attempt is due at `connectAt`. */
  more(callAt: number): void {
    this.#isRoundOver = false;
    this.#nextCallAt = Math.min(this.#nextCallAt, callAt);
  }

  /** Starts a round and resets the backoff. */
  startRound(callAt: number): void {
    this.#isRoundOver = false;
    this.#failedRounds = 0;
    this.#nextCallAt = callAt;
  }

  #draw({ isUnderWay }: Scene): Candidate | undefined {
    if (this.#isRoundOver) this.#servers.startRound();
    this.#isRoundOver = false;
    let candidate = this.#servers.next();
    while (candidate !== undefined && isUnderWay(candidate)) candidate = this.#servers.next();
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
