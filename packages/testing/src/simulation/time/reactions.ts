import { AsyncResource, executionAsyncId } from "node:async_hooks";
import { realTimers } from "@quorate/core/internal";

const { setImmediate: nextTurn, nextTick } = realTimers;

/** After this many occurrences the real event loop has a turn, for everything else that goes on in this process. */
const occurrencesPerTurn = 64;

const settled = Promise.resolve();

/**
 * Finds the moment at which everything is over that follows from an occurrence without time passing: promise reactions, ticks, and files that
 * are read.
 */
export class Reactions {
  readonly #then: () => void;
  #occurrences = 0;
  /** The number of the last look, if no file was read then. */
  #quietAt = 0;

  /** @param then called at each such moment */
  constructor(then: () => void) {
    this.#then = then;
  }

  /** To call after each occurrence. */
  readonly follow = (): void => {
    void settled.then(this.#tickLater);
  };

  /** Node.js runs a tick once there is no promise reaction left. */
  readonly #tickLater = (): void => nextTick(this.#look);

  readonly #look = (): void => {
    // Node.js numbers ticks, and all its other callbacks.
    const own = executionAsyncId();
    const next = new AsyncResource("Simulation").asyncId();
    const isQuiet = own === this.#quietAt + 1;
    this.#quietAt = 0;
    // Another tick may wait behind this one.
    if (next !== own + 1) return this.follow();
    // If nothing has begun since the last look without open files, no file is being read.
    if (!isQuiet && isReading()) return void nextTurn(this.follow);
    this.#quietAt = next;
    if (++this.#occurrences % occurrencesPerTurn === 0) nextTurn(this.#then);
    else this.#then();
  };
}

/** Node.js loads modules and reads files in real time, and the world waits for that. If promises read a file, it waits until the file is closed. */
function isReading(): boolean {
  return process.getActiveResourcesInfo().some((name) => name.startsWith("FSReq") || name === "CloseReq");
}
