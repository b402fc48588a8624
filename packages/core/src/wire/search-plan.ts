import type { RandomSource } from "../runtime/random.ts";
import { backoffMs } from "./backoff.ts";
import type { Candidate, ServerList } from "./server-list.ts";

/** The pace of one search, derived from the time that it has. Milliseconds. */
export interface Pace {
  /** From the start of one attempt to the start of the next one beside it. */
  readonly staggerMs: number;
  /** How long a search asks one server alone for the session while another one is ready. */
  readonly turnMs: number;
  /** After this long, a silent address gets one more call beside the first: the operating system repeats a lost SYN ever more rarely. */
  readonly againMs: number;
}

/**
 * RFC 8305 (happy eyeballs) starts the next attempt after 250 ms. If there is little time, the search calls all addresses within a quarter of it, and
 * asks all of them within one half. So it finds a server that serves even if that comes last.
 */
export function paceOf(leftMs: number, addresses: number): Pace {
  const shareMs = leftMs / Math.max(1, addresses);
  return {
    staggerMs: Math.min(250, shareMs / 4),
    turnMs: Math.min(500, shareMs / 2),
    againMs: Math.min(3_000, leftMs / 3),
  };
}

/** The current attempts, as far as the next step depends on them. */
export interface Scene {
  /** Whether a stream is open over which a server could be asked for the session. */
  readonly isReady: boolean;
  /** The moment, by `performance.now()`, from which the next server may be asked; -Infinity while no server is being asked. */
  readonly turnEndsAt: number;
  isUnderWay(candidate: Candidate): boolean;
}

export type Step =
  | { readonly name: "ask" }
  | { readonly name: "call"; readonly candidate: Candidate }
  | { readonly name: "wait"; readonly untilMs: number };

/**
 * Decides the next step of a search: ask a server for the session, call one more, or wait. Its caller tells it the time, and it touches no socket and
 * no timer. It lasts longer than one search: a server that serves for a moment only counts as one more failure of its round.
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

  /** Begins a search. No pause between two rounds is longer than a tenth of the session timeout. */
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
      this.#nextCallAt = now + backoffMs(this.#failedRounds, this.#sessionTimeoutMs, this.#random);
    }
    return { name: "wait", untilMs: scene.isReady ? Math.min(this.#nextCallAt, scene.turnEndsAt) : this.#nextCallAt };
  }

  /** An attempt has failed: the next call need not wait for it. */
  failed(now: number): void {
    if (!this.#isRoundOver) this.#nextCallAt = now;
  }

  /** The list has more servers for this round. The next call is due at `callAt`. */
  more(callAt: number): void {
    this.#isRoundOver = false;
    this.#nextCallAt = Math.min(this.#nextCallAt, callAt);
  }

  /** Begins a round and forgets earlier failures. */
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
