import { backoffMs } from "../retry/backoff.ts";
import type { RandomSource } from "../runtime/random.ts";
import type { DialAttempt } from "./attempt.ts";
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

/** The facts that the pace and the burst depend on. They change during a reconnect. */
export interface Conditions {
  readonly remainingMs: number;
  /** The number of addresses of all servers. */
  readonly addresses: number;
  readonly isResumable: boolean;
}

/**
 * Up to three quick attempts, at most once in a reconnect. An unresponsive address may be a load balancer with one silent
 * server, and then each new connection is another chance to reach a healthy one.
 *
 * - `waiting`: a slow server looks like a silent one, so an attempt first gets `afterMs` to respond
 * - `started`: each of the `moments` supersedes the attempts that started before it
 */
type Burst =
  | { readonly state: "waiting"; readonly afterMs: number }
  | { readonly state: "started"; readonly moments: readonly number[] };

/** An ensemble has at least three servers, so fewer addresses may be those of load balancers. */
const mayBurst = ({ isResumable, addresses }: Conditions): boolean => isResumable && addresses < 3;

/**
 * The moments at which the attempts of a burst end. The server may be merely slow, so the burst normally takes less
 * than 200 ms, and never more than half of the remaining time.
 */
function burstEnds(now: number, remainingMs: number, bestLatencyMs: number): number[] {
  const turnMs = Math.max(Math.min(60, remainingMs / 20), 1.25 * bestLatencyMs);
  return [turnMs, 2 * turnMs, 3 * turnMs].filter((ms) => ms <= remainingMs / 2).map((ms) => now + ms);
}

/** The facts about an attempt that the plan reads. */
export type AttemptStatus = Pick<DialAttempt, "stage" | "startedAt" | "since" | "latencyMs" | "isAt">;

export type Step =
  | { readonly name: "request" }
  | { readonly name: "connect"; readonly candidate: Candidate }
  | { readonly name: "wait"; readonly untilMs: number };

/**
 * Decides the next step of a reconnect: request the session from a server, connect to another server, or wait. It uses
 * no sockets or timers: the caller passes in the time and the attempts. The plan outlives a single reconnect, so that a
 * server that drops the connection right away counts as one more failure in its round.
 */
export class ReconnectPlan {
  readonly #servers: ServerList;
  readonly #random: RandomSource;

  // Reset by each reconnect.
  #pace: Pace = paceOf(0, 1);
  #sessionTimeoutMs = 0;
  #burst: Burst = { state: "waiting", afterMs: 0 };
  /** When the burst next needs a new round, regardless of the backoff. */
  #forcedRoundAt = Number.POSITIVE_INFINITY;
  /** The number of servers that did not respond within their turn. */
  #unresponsive = 0;

  // Kept across reconnects.
  #nextConnectAt = Number.NEGATIVE_INFINITY;
  #isRoundOver = false;
  #failedRounds = 0;
  /** The lowest latency of a server that has opened or resumed the session. No shorter turn can succeed. */
  #bestLatencyMs: number | undefined;

  constructor(servers: ServerList, random: RandomSource) {
    this.#servers = servers;
    this.#random = random;
  }

  get pace(): Pace {
    return this.#pace;
  }

  /** Starts a reconnect. The session timeout limits the backoff between rounds. */
  begin(now: number, conditions: Conditions, sessionTimeoutMs: number): void {
    this.#pace = paceOf(conditions.remainingMs, conditions.addresses);
    this.#sessionTimeoutMs = sessionTimeoutMs;
    this.#unresponsive = 0;
    if (!this.#isRoundOver) this.#nextConnectAt = now;
    // When time is short, a burst that waited for the backoff would leave too little of it to a slow server.
    const isShort = mayBurst(conditions) && conditions.remainingMs <= failoverMs;
    this.#burst = { state: "waiting", afterMs: isShort ? 0.3 * conditions.remainingMs : this.#pace.duplicateAfterMs };
    // The extra milliseconds let the first attempt start.
    this.#forcedRoundAt = isShort ? now + this.#burst.afterMs + 10 : Number.POSITIVE_INFINITY;
  }

  /** How long a lookup may delay the use of cached addresses. */
  lookupMs(now: number): number {
    return Math.min(this.#pace.staggerMs, Math.max(0, this.#forcedRoundAt - now) / 4);
  }

  /**
   * Advances the plan, so the caller must execute the step.
   *
   * @param requesting the attempt that sent the latest ConnectRequest
   */
  next(now: number, attempts: AttemptStatus[], requesting?: AttemptStatus): Step {
    if (this.#forcedRoundAt <= now) {
      this.#forcedRoundAt = this.#burstMomentAfter(now);
      this.#nextConnectAt = now;
      this.#isRoundOver = true;
    }
    const requestAt = this.#nextRequestAt(now, attempts, requesting);
    if (requestAt <= now) {
      if (requesting !== undefined && !this.#isSuperseded(now, requesting)) this.#unresponsive++;
      return { name: "request" };
    }
    if (this.#nextConnectAt <= now) {
      const candidate = this.#nextCandidate(now, attempts);
      if (candidate !== undefined) {
        this.#nextConnectAt = now + this.#pace.staggerMs;
        return { name: "connect", candidate };
      }
      this.#isRoundOver = true;
      this.#failedRounds++;
      this.#nextConnectAt = now + roundBackoffMs(this.#failedRounds, this.#sessionTimeoutMs, this.#random);
    }
    return { name: "wait", untilMs: Math.min(this.#forcedRoundAt, requestAt, this.#nextConnectAt) };
  }

  /** Whether an attempt makes another one at `candidate` needless. More streams would only add to a slow server's load. */
  isInFlight(now: number, attempts: AttemptStatus[], candidate: Candidate): boolean {
    return attempts.some((attempt) => attempt.isAt(candidate) && !this.#mayDuplicate(now, attempt));
  }

  /** Call before an attempt starts, which then is the first of the burst. */
  startBurstIfDue(now: number, conditions: Conditions, attempts: AttemptStatus[], requesting?: AttemptStatus): void {
    if (this.#burst.state === "started" || !mayBurst(conditions)) return;
    const waitingSince = requesting?.startedAt ?? Math.min(...attempts.map(({ startedAt }) => startedAt));
    if (now - waitingSince < this.#burst.afterMs) return;
    const ends = burstEnds(now, conditions.remainingMs, this.#bestLatencyMs ?? 0);
    this.#burst = { state: "started", moments: [now, ...ends] };
    this.#forcedRoundAt = ends[0] ?? Number.POSITIVE_INFINITY;
    // The attempt after the burst gets a long turn, since the server is then probably slow.
    this.#unresponsive += 2;
  }

  /** Call when a server has created or resumed the session. */
  opened(latencyMs: number): void {
    this.#bestLatencyMs = Math.min(this.#bestLatencyMs ?? latencyMs, latencyMs);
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

  #nextCandidate(now: number, attempts: AttemptStatus[]): Candidate | undefined {
    if (this.#isRoundOver) this.#servers.startRound();
    this.#isRoundOver = false;
    let candidate = this.#servers.next();
    while (candidate !== undefined && this.isInFlight(now, attempts, candidate)) candidate = this.#servers.next();
    return candidate;
  }

  /** A ConnectRequest needs an open stream, and waits until the previous server's turn is over. */
  #nextRequestAt(now: number, attempts: AttemptStatus[], requesting?: AttemptStatus): number {
    if (!attempts.some(({ stage }) => stage === "ready")) return Number.POSITIVE_INFINITY;
    return requesting === undefined ? now : requesting.since + this.#turnMs(now, requesting);
  }

  /**
   * A server with high latency gets a longer turn. Turns double after each round in which no server responded, since
   * the servers are then probably slow rather than dead.
   */
  #turnMs(now: number, attempt: AttemptStatus): number {
    if (attempt.stage === "requested" && this.#isSuperseded(now, attempt)) return 2 * attempt.latencyMs;
    const rounds = Math.floor(this.#unresponsive / Math.max(1, this.#servers.all.length));
    return Math.max(this.#pace.turnMs, 3 * attempt.latencyMs) * 2 ** Math.min(rounds, 10);
  }

  #mayDuplicate(now: number, attempt: AttemptStatus): boolean {
    if (attempt.stage === "resolving" || attempt.stage === "ready") return false;
    // After a burst, a SYN without a response is retried sooner. That interrupts no handshake.
    const isSynAfterBurst = this.#burst.state === "started" && attempt.stage === "connecting";
    const afterMs = isSynAfterBurst ? this.#pace.staggerMs : this.#pace.duplicateAfterMs;
    return now - attempt.startedAt >= afterMs || this.#isSuperseded(now, attempt);
  }

  /** Whether the burst has ended the attempt's time. */
  #isSuperseded(now: number, { startedAt }: AttemptStatus): boolean {
    return this.#burstMomentAfter(startedAt) <= now;
  }

  #burstMomentAfter(time: number): number {
    const moments = this.#burst.state === "started" ? this.#burst.moments : [];
    return moments.find((at) => at > time) ?? Number.POSITIVE_INFINITY;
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
