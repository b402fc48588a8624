import type { Network } from "./network.ts";
import type { SeededRandom } from "./random.ts";
import type { Host, HostKind } from "./time/host.ts";

/** The parts of a world that its servers and processes share. */
export interface WorldContext {
  /** Milliseconds since this world began. */
  readonly now: number;
  readonly random: SeededRandom;
  readonly network: Network;
  readonly eventLog: EventLog;
  /** Creates a host. By default it runs a program. */
  host(name: string, use?: HostKind): Host;
  /**
   * Defers a callback until the current code has returned, without advancing time. Servers use it instead of promises.
   */
  readonly soon: (run: () => void) => void;
  /** Runs an action, and fails the run if it throws or rejects. */
  supervise(name: string, action: () => unknown, isWanted?: () => boolean): void;
}

/** The parts of a world that faults use. */
export interface FaultContext extends WorldContext {
  /** Runs an action outside of all processes, after this many milliseconds. */
  later(delayMs: number, action: () => void): void;
  /** @returns a function that ends the period */
  beginQuietPeriod(): () => void;
}

/** The number of events that the log keeps. */
const maxEvents = 60;

/** The most recent events of a run. Their messages are formatted lazily. */
export class EventLog {
  readonly #now: () => number;
  #events: { readonly at: number; readonly format: () => string }[] = [];

  constructor(now: () => number) {
    this.#now = now;
  }

  add(format: () => string): void {
    this.#events.push({ at: this.#now(), format });
    if (this.#events.length >= 2 * maxEvents) this.#events = this.#events.slice(-maxEvents);
  }

  toString(): string {
    return this.#events
      .slice(-maxEvents)
      .map(({ at, format }) => `${(at / 1000).toFixed(3).padStart(9)} s  ${format()}`)
      .join("\n");
  }
}
