import { type Stat, systemRandom } from "@quorate/core";
import { timers } from "@quorate/core/internal";

/**
 * After a version conflict, a counter makes this many attempts without a pause. A takeover usually needs two or three.
 */
const attemptsPerBurst = 6;
/** With shorter turns, the failed writes of the takeovers take too much of the servers' time. */
const writesPerTurn = 6;
/**
 * The backoff doubles up to `typical`, which suits ten counters, and then grows slowly: overshooting leaves the znode
 * idle.
 */
const backoffLimitsMs = { min: 32, typical: 128, max: 4_000 };
const slowGrowth = 1.2;
/** A counter makes way for this many times the duration of its last write, up to `maxYieldMs`. */
const yieldFactor = 3;
const maxYieldMs = 100;
/** Also applies to a counter that has had no conflict: it may have won every race so far. */
const maxWritesBetweenYields = 100;
/** How long a counter assumes contention after its last backoff, in milliseconds. */
const memoryMs = 1_000;

/**
 * Decides when a counter writes, so that competing counters take turns without a lock.
 *
 * A counter that writes back to back needs no read, so it wins nearly every race against a counter that has to read
 * first. With backoff alone, the losers starve and then sleep on after the winner has finished. So the roles are
 * reversed: the loser retries immediately, the winner makes way when it sees failed writes, and then it backs off. The
 * backoff adapts until a turn lasts about `writesPerTurn` writes.
 */
export class Contention {
  /** The version conflicts since the last successful write. */
  #conflicts = 0;
  /** The successful writes of the current turn. */
  #writes = 0;
  #backoffMs = 0;
  #contendedUntil = Number.NEGATIVE_INFINITY;
  #yieldMs = 0;
  /** The value of `#writes` when the counter last made way in this turn. */
  #yieldedAt = 0;

  /** Whether the counter has lost a race since its last successful write. */
  get isRetrying(): boolean {
    return this.#conflicts > 0;
  }

  /** How long to leave the znode to a competitor before the next back-to-back write. 0 if there is no sign of one. */
  get yieldMs(): number {
    return this.#yieldMs;
  }

  /** @param sentAt the `performance.now()` time at which the write was sent */
  written(base: Stat | undefined, written: Stat, sentAt: number): void {
    const now = timers.performance.now();
    this.#conflicts = 0;
    if (++this.#writes % (2 * writesPerTurn) === 0) this.#backoffMs /= slowGrowth;
    // A failed write takes a zxid too. So does a write to any other znode, so a gap is only a sign of a competitor.
    const hasGap = written.mzxid - (base?.mzxid ?? 0n) > 1n;
    const isChallenged = hasGap && this.#writes - this.#yieldedAt >= this.#writesBetweenYields(now);
    if (isChallenged) this.#yieldedAt = this.#writes;
    this.#yieldMs = isChallenged ? Math.min(yieldFactor * (now - sentAt), maxYieldMs) : 0;
  }

  /** Records that the next write does not directly follow the previous one. */
  idled(): void {
    if (this.#writes > 0) this.#backoffMs /= slowGrowth;
    this.#endTurn();
  }

  /**
   * Records that another client wrote first.
   *
   * @returns the pause before the next attempt, in milliseconds
   */
  conflicted(): number {
    const now = timers.performance.now();
    if (now >= this.#contendedUntil) this.#backoffMs = 0;
    const delayMs = this.#writes > 0 ? this.#afterTurn() : this.#afterLostRace();
    this.#endTurn();
    this.#contendedUntil = now + delayMs + memoryMs;
    return delayMs;
  }

  /**
   * On a busy ensemble, writes to other znodes leave a gap in the zxids before every write, as a competitor would. A
   * counter that paused at each gap would mostly wait, so it makes this many writes between two pauses.
   */
  #writesBetweenYields(now: number): number {
    if (now >= this.#contendedUntil) return maxWritesBetweenYields;
    // At least 2, because the gap before the first write of a turn holds this counter's own failed writes.
    return Math.min(Math.max(2, this.#writes / 8), maxWritesBetweenYields);
  }

  #afterTurn(): number {
    if (this.#writes < writesPerTurn) this.#growBackoff();
    return Math.max(this.#backoffMs, backoffLimitsMs.min) * (1 - systemRandom.float() / 2);
  }

  /** A counter that has not had its turn comes back sooner than one that has, unless its bursts keep failing. */
  #afterLostRace(): number {
    if (++this.#conflicts % attemptsPerBurst !== 0) return 0;
    this.#growBackoff();
    const bursts = this.#conflicts / attemptsPerBurst;
    return Math.min(this.#backoffMs * 2 ** Math.max(-1, bursts - 3), backoffLimitsMs.max) * systemRandom.float();
  }

  #growBackoff(): void {
    const { min, typical, max } = backoffLimitsMs;
    const grown = Math.max(min, Math.min(2 * this.#backoffMs, typical), slowGrowth * this.#backoffMs);
    this.#backoffMs = Math.min(grown, max);
  }

  #endTurn(): void {
    this.#writes = 0;
    this.#yieldMs = 0;
    this.#yieldedAt = 0;
  }
}
