import type { Data } from "../../arguments/arguments.ts";
import { onAbort } from "../../async/abort.ts";
import { recordCaller } from "../../diagnostics/callers.ts";

/** The data of one `set()`. A write of a revision also settles all earlier ones. */
interface Revision {
  readonly number: number;
  readonly data: Data;
}

/** How the wait of a `set()` ends. It is `cancelled` if the keeper ends or the caller's signal aborts. */
type SetOutcome = "written" | "skipped" | "cancelled" | Error;

/** The data that a kept node should have, whether a write is due, and the `set()` calls that wait for it. Does no I/O. */
export class DesiredData {
  #latest: Revision;
  #accepted: Data;
  #isWriteDue = false;
  /** The waiting calls, with their revision numbers in ascending order. */
  readonly #waiters = new Map<(outcome: SetOutcome) => void, number>();

  constructor(data: Data) {
    this.#latest = { number: 0, data };
    this.#accepted = data;
  }

  get latest(): Revision {
    return this.#latest;
  }

  /** The data of the last successful write. */
  get accepted(): Data {
    return this.#accepted;
  }

  get isWriteDue(): boolean {
    return this.#isWriteDue;
  }

  /** The waiting calls, for `onBehalfOf()`. */
  get callers(): Iterable<object> {
    return this.#waiters.keys();
  }

  set(data: Data): void {
    this.#latest = { number: this.#latest.number + 1, data };
    this.#isWriteDue = true;
  }

  /**
   * Makes a write due without a `set()`: for the TTL, or because the znode may hold other data. It adds no revision, so
   * a write in flight satisfies it.
   */
  touch(): void {
    this.#isWriteDue = true;
  }

  /** Waits for the outcome of the latest revision, so call it right after `set()`. */
  whenSettled(signal: AbortSignal | undefined): Promise<SetOutcome> {
    return new Promise((resolve) => {
      const settle = (outcome: SetOutcome): void => {
        this.#waiters.delete(settle);
        removeListener();
        resolve(outcome);
      };
      const removeListener = onAbort(signal, () => settle("cancelled"));
      recordCaller(settle);
      this.#waiters.set(settle, this.#latest.number);
    });
  }

  /** Ends the calls up to `revision`. An error drops its data, with which the node could never be created again. */
  settle(outcome: SetOutcome, revision: Revision = this.#latest): void {
    if (outcome === "written") this.#accepted = revision.data;
    const isRejected = typeof outcome !== "string";
    if (isRejected && revision === this.#latest) this.#latest = { ...revision, data: this.#accepted };
    this.#isWriteDue = this.#latest.number > revision.number;
    for (const [settle, number] of this.#waiters) {
      if (number > revision.number) break;
      settle(outcome);
    }
  }
}
