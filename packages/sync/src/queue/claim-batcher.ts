import {
  AbortedError,
  type CallOptions,
  ServerError,
  type Session,
  SessionExpiredError,
  TooLargeError,
} from "@quorate/core";
import {
  errorFromServer,
  hasUnknownOutcome,
  isTransientError,
  onBehalfOf,
  recordCaller,
  timers,
  unlessAbandoned,
} from "@quorate/core/internal";
import { retryInSession } from "@quorate/core/recipe";
import { BatchLimit, type Committed, type Marker, type MarkerPool } from "./marker.ts";
import type { RecordedWrites } from "./recorded-writes.ts";

/** The operations of one claim, ack or release, which are applied atomically. */
export interface Step {
  readonly writes: RecordedWrites;
  /** Whether it touches znodes that other steps may touch too, as the writes of `ack({ with })` do. */
  readonly isShared?: boolean;
  /** Called before each send. If it returns false, the step is withdrawn. */
  readonly isWanted?: (() => boolean) | undefined;
  /** Called if an operation fails. If it returns a promise, the batch is sent again afterwards, in the same order. */
  readonly repair?: ((error: ServerError, options: CallOptions) => Promise<void> | undefined) | undefined;
  /** The marker's version after the transaction with this step. Undefined unless the step is in flight or applied. */
  markerVersion?: number | undefined;
}

interface PendingStep {
  readonly step: Step;
  resolve(committed: Committed | undefined): void;
  reject(error: unknown): void;
}

/** One failed step fails its whole transaction, so this bounds the work that is sent again. */
const maxBatchSteps = 128;

/**
 * Commits the steps of all claims that share a marker, one transaction at a time. The steps of one tick, and those that
 * arrive while a transaction is in flight, share the next one. Each step settles as if it had been sent alone.
 * Transient errors are retried until the step is withdrawn or the session ends.
 */
export class ClaimBatcher {
  readonly marker: Marker;
  readonly #limit: BatchLimit;
  #waiting: PendingStep[] = [];
  /** The rest of a failed batch. It is sent first and takes no new steps, whose failures could starve it. */
  readonly #retries: PendingStep[][] = [];
  #isRunning = false;

  constructor(marker: Marker, limit: BatchLimit) {
    this.marker = marker;
    this.#limit = limit;
  }

  /**
   * @returns the step's own results; undefined if it was withdrawn
   * @throws the errors of `Marker.open()` and `Marker.commit()`, except transient ones that applied nothing; a
   *   ServerError has its index within the step
   */
  commit(step: Step): Promise<Committed | undefined> {
    return new Promise((resolve, reject) => {
      const pending = { step, resolve, reject };
      recordCaller(pending);
      this.#waiting.push(pending);
      if (!this.#isRunning) this.#continue();
    });
  }

  /** Waits for the end of the tick, by which the callers of the previous batch have added their next steps. */
  #continue(): void {
    this.#isRunning = this.#retries.length + this.#waiting.length > 0;
    if (this.#isRunning) timers.nextTick(() => void this.#sendNext());
  }

  async #sendNext(): Promise<void> {
    try {
      await retryInSession(this.marker.session, () => this.#attempt());
    } catch (error) {
      if (error instanceof AbortedError) this.#waiting = withoutWithdrawn(this.#waiting);
      else for (const { reject } of this.#waiting.splice(0)) reject(error);
    }
    this.#continue();
  }

  /** @throws the errors of `Marker.open()`; a transient error, after which the batch is first in `#retries` */
  async #attempt(): Promise<void> {
    if (this.marker.isNew) {
      this.#waiting = withoutWithdrawn(this.#waiting);
      if (this.#waiting.length > 0)
        await onBehalfOf(this.#waiting, () => this.marker.open(() => this.#waiting.every(isWithdrawn)));
    }
    const batch = this.#nextBatch();
    if (batch.length > 0) await onBehalfOf(batch, () => this.#send(batch));
  }

  /** The first step is included whatever its size. */
  #nextBatch(): PendingStep[] {
    const source = this.#retries[0] ?? this.#waiting;
    let [count, freeBytes] = [0, this.#limit.bytes];
    for (const { step } of source) {
      freeBytes -= step.writes.bytes;
      if (count === maxBatchSteps || (count > 0 && freeBytes < 0)) break;
      count++;
    }
    const batch = source.splice(0, count);
    if (this.#retries[0]?.length === 0) this.#retries.shift();
    return withoutWithdrawn(batch);
  }

  async #send(batch: PendingStep[]): Promise<void> {
    let bytes = 0;
    for (const { step } of batch) {
      step.markerVersion = (this.marker.version + 1) | 0;
      bytes += batch.length === 1 ? step.writes.dataBytes : step.writes.bytes;
    }
    try {
      const { zxid, results } = await this.marker.commit(
        (transaction) => {
          for (const { step } of batch) step.writes.addTo(transaction);
        },
        bytes,
        () => batch.some(isWithdrawn),
      );
      let end = 0;
      for (const { step, resolve } of batch)
        resolve({ zxid, results: results?.slice(end, (end += step.writes.length)) });
    } catch (error) {
      for (const { step } of batch) step.markerVersion = undefined;
      if (error instanceof AbortedError) this.#retry(batch);
      else await this.#recover(batch, error, bytes);
    }
  }

  /** Rejects the steps that caused the error, and retries the others. */
  async #recover(batch: PendingStep[], error: unknown, bytes: number): Promise<void> {
    if (error instanceof ServerError) this.#retryIfTransient(batch, error);
    const concernsAll = this.#concernsAll(error);
    if (!concernsAll && error instanceof ServerError && (await this.#isolate(batch, error))) return;
    if (concernsAll || batch.length === 1) {
      for (const { reject } of batch) reject(error);
    } else if (error instanceof TooLargeError) {
      this.#limit.exceededBy(bytes);
      this.#retry(batch);
    } else {
      this.#retry(...batch.map((pending) => [pending]));
    }
  }

  #concernsAll(error: unknown): boolean {
    const { path, session } = this.marker;
    if (error instanceof SessionExpiredError || session.signal.aborted) return true;
    if (error instanceof ServerError && error.path === path) return true;
    return hasUnknownOutcome(error);
  }

  /** @returns false if the error names no step's operation */
  async #isolate(batch: PendingStep[], error: ServerError): Promise<boolean> {
    const { serverCode, op, path, cause } = error;
    let index = error.index ?? Number.POSITIVE_INFINITY;
    for (const [at, { step, reject }] of batch.entries()) {
      if (index >= step.writes.length) {
        index -= step.writes.length;
        continue;
      }
      if (at > 0 && step.isShared === true) {
        // An earlier step may be the cause, and that step has not been applied yet.
        this.#retry(batch.slice(0, at), batch.slice(at));
        return true;
      }
      try {
        await (step.repair?.(
          error,
          unlessAbandoned(() => isWithdrawn({ step })),
        ) ?? Promise.reject(errorFromServer(serverCode, { op, path, cause, index })));
        this.#retry(batch);
      } catch (failure) {
        if (failure instanceof AbortedError) {
          this.#retry(batch);
          return true;
        }
        this.#retryIfTransient(batch, failure);
        reject(failure);
        this.#retry(batch.toSpliced(at, 1));
      }
      return true;
    }
    return false;
  }

  /** Rethrows a transient error, so that the batch is sent again after a backoff. */
  #retryIfTransient(batch: PendingStep[], error: unknown): void {
    if (!isTransientError(error)) return;
    this.#retry(batch);
    throw error;
  }

  #retry(...batches: PendingStep[][]): void {
    this.#retries.unshift(...batches.filter(({ length }) => length > 0));
  }
}

/** Settles the steps that are no longer wanted, and returns the others. */
function withoutWithdrawn(steps: readonly PendingStep[]): PendingStep[] {
  return steps.filter((pending) => {
    const isWanted = !isWithdrawn(pending);
    if (!isWanted) pending.resolve(undefined);
    return isWanted;
  });
}

function isWithdrawn({ step }: Pick<PendingStep, "step">): boolean {
  return step.isWanted?.() === false;
}

/** Gives all claims that share a marker the same batcher. */
export class ClaimBatchers {
  readonly #markers: MarkerPool;
  readonly #limit = new BatchLimit();
  #current: ClaimBatcher | undefined;

  constructor(markers: MarkerPool) {
    this.#markers = markers;
  }

  acquire(session: Session): ClaimBatcher {
    const marker = this.#markers.acquire(session);
    if (this.#current?.marker !== marker) this.#current = new ClaimBatcher(marker, this.#limit);
    return this.#current;
  }

  release({ marker }: ClaimBatcher): void {
    this.#markers.release(marker);
  }
}
