import { LinkedQueue } from "../../../async/linked-queue.ts";
import type { WaitQueue } from "../wait-queue.ts";

interface Create {
  /** False if a later create follows immediately, which would overtake this one if its transaction had to be resent. */
  mayBatch: boolean;
}

interface NextCreate {
  readonly create: Create;
  readonly isReader: boolean;
  readonly start: () => void;
}

/**
 * Keeps a session's creates for one wait queue in call order. A create is sent again if its directory is missing or its
 * transaction fails, so later creates wait for its result, and then go out together. Readers do not block each other, so
 * they need no order among themselves.
 */
export class CreateOrder {
  #inFlight = 0;
  /** Whether all creates in flight are those of readers, and no contender waits for them. */
  #hasOnlyReaders = false;
  /** Allocated on demand: most locks have one contender. */
  #waiting: LinkedQueue<NextCreate> | undefined;

  /**
   * Call it once, before the create.
   *
   * @returns undefined if the create may be sent immediately
   */
  awaitEarlier(create: Create, { marker, waitsFor = marker }: WaitQueue): Promise<void> | undefined {
    const isReader = waitsFor !== marker;
    this.#hasOnlyReaders = isReader && (this.#inFlight === 0 || this.#hasOnlyReaders);
    if (this.#inFlight === 0 || this.#hasOnlyReaders) {
      this.#inFlight++;
      return undefined;
    }
    return new Promise((start) => (this.#waiting ??= new LinkedQueue()).add({ create, isReader, start }));
  }

  /** Call it once, after the create. An aborted call may have left the directory missing, so the next create goes out alone. */
  settle(isAborted: boolean): void {
    const waiting = this.#waiting;
    if (--this.#inFlight > 0 || waiting === undefined) return;
    this.#inFlight = isAborted ? Math.min(waiting.size, 1) : waiting.size;
    this.#hasOnlyReaders = this.#inFlight === waiting.size;
    for (let left = this.#inFlight; left > 0; left--) {
      const next = waiting.first as NextCreate;
      waiting.delete(next);
      this.#hasOnlyReaders &&= next.isReader;
      next.create.mayBatch = left === 1;
      next.start();
    }
  }
}
