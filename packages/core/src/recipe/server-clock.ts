import type { Stat } from "@quorate/protocol";
import { elapsedSince, now } from "../time/clock.ts";

interface Sample {
  readonly serverMs: number;
  /** Monotonic times before and after the leader read its clock. */
  readonly sentAt: number;
  readonly receivedAt: number;
}

/** A sample expires at this age: clocks drift or are stepped, and another server may lead by now. */
const maxAgeMs = 30_000;

/** A write that the ensemble's leader stamps. Resolves with a stat whose `mtime` is the time of this write. */
type StampedWrite = () => Promise<Pick<Stat, "mtime">>;

/**
 * The clock of the ensemble's leader: the `mtime` of a recent write plus the monotonic time since, a suspension of the machine included. The local
 * wall clock has no effect. The leader read its clock somewhere between request and response, so the time has two bounds, one round trip apart.
 *
 * A new sample replaces the previous one. The time therefore steps, in either direction, when the leader's clock does.
 */
export class ServerClock {
  #sample: Sample | undefined;

  /** Whether there is a sample that is less than 30 seconds old. */
  get isFresh(): boolean {
    return this.#sample !== undefined && elapsedSince(this.#sample.receivedAt) < maxAgeMs;
  }

  /** A lower bound of the servers' time, milliseconds since 1970. @throws TypeError before the first sample */
  get earliestMs(): number {
    const { serverMs, receivedAt } = this.#known;
    return Math.floor(serverMs + elapsedSince(receivedAt));
  }

  /** An upper bound of the servers' time, milliseconds since 1970. @throws TypeError before the first sample */
  get latestMs(): number {
    const { serverMs, sentAt } = this.#known;
    // The server truncates its time to whole milliseconds.
    return Math.ceil(serverMs + 1 + elapsedSince(sentAt));
  }

  /** Takes a sample unless the last one is fresh. @throws the errors of `write` */
  async refresh(write: StampedWrite): Promise<void> {
    if (!this.isFresh) await this.sample(write);
  }

  /** Takes a sample. Retry around this call, not inside `write`: its duration is the distance between the bounds. @throws the errors of `write` */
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
