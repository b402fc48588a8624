import type { Network } from "./network.ts";
import type { SeededRandom } from "./random.ts";
import type { Host, Use } from "./time/host.ts";

/** The parts of a world that its servers and processes share. */
export interface Ground {
  /** Milliseconds since this world began. */
  readonly now: number;
  readonly random: SeededRandom;
  readonly network: Network;
  readonly story: Story;
  /** Makes another machine, for a program unless told otherwise. */
  host(name: string, use?: Use): Host;
  /** Runs something after the code that runs now, before time passes. Servers use it, because only programs have promises. */
  readonly soon: (run: () => void) => void;
  /** Calls an action. If it fails, the run fails. */
  watch(name: string, action: () => unknown, isWanted?: () => boolean): void;
}

/** The parts of a world that faults use. */
export interface Stage extends Ground {
  /** Runs an action outside of all processes, after this many milliseconds. */
  later(delayMs: number, action: () => void): void;
  /** @returns a function that ends the period */
  beginQuietPeriod(): () => void;
}

/** People read no more events than this. */
const kept = 60;

/** The last events of a run. The story makes their words only if somebody wants to read them. */
export class Story {
  readonly #now: () => number;
  #events: { readonly at: number; readonly tell: () => string }[] = [];

  constructor(now: () => number) {
    this.#now = now;
  }

  add(tell: () => string): void {
    this.#events.push({ at: this.#now(), tell });
    if (this.#events.length >= 2 * kept) this.#events = this.#events.slice(-kept);
  }

  toString(): string {
    return this.#events
      .slice(-kept)
      .map(({ at, tell }) => `${(at / 1000).toFixed(3).padStart(9)} s  ${tell()}`)
      .join("\n");
  }
}
