import {
  type CreateNodeOptions,
  type Data,
  type Lease,
  type LeaseTransaction,
  type Logger,
  SessionExpiredError,
  type SuspendedPolicy,
} from "@quorate/core";
import {
  callOptionNames,
  checkOptions,
  defineCallOptions,
  defineOptions,
  NodeLease,
  type OptionNames,
} from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import type { Claim, Completion, ReadItem } from "./claim.ts";
import { itemId } from "./item-name.ts";
import { checkedDelay } from "./options.ts";
import { type Destination, isUnmovable, type Requeuer, unmovableMs } from "./requeuer.ts";

/** The operations that `ack({ with })` may add to the transaction that removes the item from the queue. */
export interface Effects {
  check(path: string, version?: number): this;
  create(path: string, data?: Data, options?: CreateNodeOptions): this;
  set(path: string, data: Data, options?: { readonly version?: number }): this;
  delete(path: string, options?: { readonly version?: number }): this;
}

export interface AckOptions extends CallOptions {
  /**
   * Adds writes to the transaction that removes the item from the queue: either all are applied, or nothing is. If one of them fails, its
   * ServerError has its `index` from 0, and the item is still held. Called again if the transaction must be made again.
   */
  readonly with?: ((effects: Effects) => unknown) | undefined;
}

const ackOptions: OptionNames<AckOptions> = defineCallOptions({ with: true, signal: true, timeoutMs: true });

export interface ReleaseOptions {
  /**
   * The delay before the next delivery, milliseconds by the servers' clock. With a delay, the item goes to the end of its priority. Default 0:
   * at once, at its old place.
   */
  readonly delayMs?: number | undefined;
}

const releaseOptions: OptionNames<ReleaseOptions> = defineOptions({ delayMs: true });

/** An item that a consumer holds: a lease on it. */
export interface QueueItem<Value> extends Lease {
  readonly value: Value;
  /** Never repeats for another item. A redelivery keeps it; it changes when the item is released with a delay, or dead-lettered. */
  readonly id: string;
  readonly priority: number;
  /** The number of times that it was handed out, this time included. */
  readonly attempts: number;
  /**
   * Removes the item from the queue for good. Goes on over connection loss, until a server has answered or the session has ended.
   *
   * @throws LeaseLostError: it is not ours any more, and nothing was done; SessionExpiredError, ClosedError (`outcome: "unknown"`) if the
   *   session ended before the response came, ConnectionLossError (`outcome: "unknown"`) if the queue was deleted meanwhile; the ServerError of an effect; TimeoutError, AbortedError
   */
  ack(options?: AckOptions): Promise<void>;
  /**
   * Gives the item back, for any consumer to take; after `maxAttempts` it is set aside instead. Idempotent, and does nothing after `ack()`.
   *
   * @throws the server's refusal, such as NoAuthError
   */
  release(options?: ReleaseOptions): Promise<void>;
  /**
   * Sets the item aside, with those that failed too often: see `queue.failed`.
   *
   * @throws as `ack()`
   */
  setAside(callOptions?: CallOptions): Promise<void>;
}

export interface LeasedItemOptions<Value> {
  readonly read: ReadItem;
  readonly claim: Claim;
  readonly value: Value;
  readonly queue: string;
  readonly maxAttempts: number;
  readonly onSuspended: SuspendedPolicy;
  readonly logger: Logger;
  readonly requeuer: Requeuer;
  /** Called when this process no longer holds the item, with the time for which it should skip the item, if any. */
  readonly onEnd: (skipMs?: number) => void;
}

export class LeasedItem<Value> implements QueueItem<Value> {
  readonly value: Value;
  readonly id: string;
  readonly priority: number;
  readonly attempts: number;
  readonly #options: LeasedItemOptions<Value>;
  readonly #lease: NodeLease;
  #isDelivered = false;
  /** Where a release moves the item; undefined to leave it in place. */
  #destination: Destination | undefined;

  constructor(options: LeasedItemOptions<Value>) {
    const { read, claim, value, queue, onSuspended, logger } = options;
    this.value = value;
    this.id = itemId(read.item, read.znode.stat);
    this.priority = read.item.priority;
    this.attempts = claim.attempts;
    this.#options = options;
    this.#lease = new NodeLease({
      ...claim.lease,
      session: read.session,
      subject: `item ${this.id} of queue ${queue}`,
      resource: { kind: "queue-item", path: queue },
      onSuspended,
      logger,
      giveBack: () => this.#release(),
    });
    claim.onExpired = () => this.#lease.expire();
    // After a loss, consumers may take the item again, in this process as in others.
    this.#lease.onceLost(() => options.onEnd());
  }

  /** Records that the caller receives the item. An item that is released before this does not count as attempted. */
  static deliver<Value>(item: LeasedItem<Value>): QueueItem<Value> {
    item.#isDelivered = true;
    item.#options.claim.deliver();
    return item;
  }

  /** Dead-letters an item that no caller can receive. */
  static deadLetterInvalid(item: LeasedItem<unknown>): Promise<void> {
    item.#options.claim.deliver();
    item.#destination = item.#deadLetters;
    return item.#lease.release();
  }

  get fencingToken(): bigint {
    return this.#lease.fencingToken;
  }

  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  get validUntil(): number {
    return this.#lease.validUntil;
  }

  assertHeld(): void {
    this.#lease.assertHeld();
  }

  transaction(): LeaseTransaction {
    return this.#lease.transaction();
  }

  ack(options: AckOptions = {}): Promise<void> {
    checkOptions(options, ackOptions, { op: "ack", path: this.#options.queue });
    const { with: add } = options;
    return this.#complete("ack", options, () => this.#options.claim.complete((transaction) => add?.(transaction)));
  }

  setAside(callOptions: CallOptions = {}): Promise<void> {
    checkOptions(callOptions, callOptionNames, { op: "setAside", path: this.#options.queue });
    return this.#complete("setAside", callOptions, () => this.#move(this.#deadLetters));
  }

  async release(options: ReleaseOptions = {}): Promise<void> {
    checkOptions(options, releaseOptions, { op: "release", path: this.#options.queue });
    const { delayMs = 0 } = options;
    checkedDelay(delayMs, { op: "release", path: this.#options.queue });
    if (delayMs > 0) this.#destination = { directory: "items", attempts: this.attempts, delayMs };
    await this.#lease.release();
  }

  /** As `release()`, but a failure is logged instead of thrown: it must not hide an error of the callback. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#lease[Symbol.asyncDispose]();
  }

  get #deadLetters(): Destination {
    return { directory: "failed", attempts: this.attempts };
  }

  #complete(op: string, callOptions: CallOptions, write: () => Promise<Completion>): Promise<void> {
    const { queue, claim, onEnd } = this.#options;
    return withDeadline(callOptions, { op, path: queue }, async () => {
      await this.#lease.endBy(async () => {
        const completion = await write();
        if (completion.kind === "applied") return;
        const lost = this.#lease.fence.gone(completion.kind === "lost" ? completion.cause : undefined);
        // The claim's znode may have outlived the item. It goes with the session if this fails.
        await claim.release().catch(() => {});
        throw completion.kind === "lost" ? lost : completion.cause;
      });
      onEnd();
    });
  }

  async #release(): Promise<void> {
    const { read, claim, maxAttempts, onEnd } = this.#options;
    const destination = this.#isDelivered && this.attempts >= maxAttempts ? this.#deadLetters : this.#destination;
    // An item whose attempts are not counted would otherwise be redelivered forever, ahead of all others.
    let skipMs = claim.isCounted || !this.#isDelivered ? undefined : unmovableMs;
    try {
      try {
        if (destination !== undefined) skipMs = await this.#moveOrSkip(destination);
      } finally {
        await claim.release();
      }
    } catch (error) {
      // The session's end releases the item too, whichever side learns of it first.
      if (!(error instanceof SessionExpiredError || read.session.signal.aborted)) throw error;
    } finally {
      onEnd(skipMs);
    }
  }

  /** @returns how long to skip the item, milliseconds, if it could not be moved */
  async #moveOrSkip(destination: Destination): Promise<number | undefined> {
    try {
      await this.#move(destination);
      return undefined;
    } catch (error) {
      if (!isUnmovable(error)) throw error;
      const { logger, queue } = this.#options;
      const action = destination.directory === "failed" ? "dead-lettered" : "delayed";
      logger.warn(`queue ${queue}: item ${this.id} cannot be ${action} and stays at its position`, { error });
      return destination.delayMs ?? unmovableMs;
    }
  }

  #move(destination: Destination): Promise<Completion> {
    const { requeuer, read, claim } = this.#options;
    return requeuer.move(read, claim, destination);
  }
}
