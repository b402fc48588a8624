import type { Stat } from "@quorate/protocol";
import { elapsedSince, now } from "../time/clock.ts";

interface Sample {
  readonly serverMs: number;
  /** Monotonic times before and after the leader read its clock. */
  readonly sentAt: number;
  readonly receivedAt: number;
}

/** A sample expires at this age, because clocks drift or are stepped, and the leader may have changed. */
const maxAgeMs = 30_000;

/** A write that the ensemble's leader timestamps. Resolves with a stat whose `mtime` is the time of this write. */
type StampedWrite = () => Promise<Pick<Stat, "mtime">>;

/**
 * Estimates the clock of the ensemble's leader: the `mtime` of a recent write plus the monotonic time since then,
 * including any time that the machine was suspended. The local wall clock has no effect. The leader read its clock
 * between the request and the response, so the estimate has two bounds, one round trip apart.
 *
 * A new sample replaces the previous one. If the leader's clock steps forward or backward, so does the estimate.
 */
export class ServerClock {
  #sample: Sample | undefined;

  /** Whether there is a sample that is less than 30 seconds old. */
  get isFresh(): boolean {
    return this.#sample !== undefined && elapsedSince(this.#sample.receivedAt) < maxAgeMs;
  }

  /** A lower bound of the server time, in milliseconds since the epoch. @throws TypeError before the first sample */
  get earliestMs(): number {
    const { serverMs, receivedAt } = this.#known;
    return Math.floor(serverMs + elapsedSince(receivedAt));
  }

  /** An upper bound of the server time, in milliseconds since the epoch. @throws TypeError before the first sample */
  get latestMs(): number {
    const { serverMs, sentAt } = this.#known;
    // The server truncates its time to whole milliseconds.
    return Math.ceil(serverMs + 1 + elapsedSince(sentAt));
  }

  /** Takes a sample unless the last one is fresh. @throws the errors of `write` */
  async refresh(write: StampedWrite): Promise<void> {
    if (!this.isFresh) await this.sample(write);
  }

  /**
   * Takes a sample. Retry this call, not `write` itself: a slower `write` widens the bounds.
   *
   * @throws the errors of `write`
   */
  async sample(write: StampedWrite): Promise<void> {
    const sentAt = now();
    const serverMs = Number((await write()).mtime);
    this.#sample = { serverMs, sentAt, receivedAt: now() };
  }

  get #known(): Sample {
    if (this.#sample === undefined) throw new TypeError("the server clock has no sample yet");
    return this.#sample;
  }
}
