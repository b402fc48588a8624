import {
  BadVersionError,
  type Client,
  NoNodeError,
  type Outcome,
  type ServerError,
  type Session,
  SessionExpiredError,
  TooLargeError,
  type Transaction,
} from "@quorate/core";
import { asNotApplied, elapsedSince, joinPath, onAbort, timers } from "@quorate/core/internal";
import type { Capacity, Vacancy } from "./capacity.ts";
import type { QueueClock } from "./clock.ts";
import type { ItemNamer } from "./item-name.ts";
import type { Layout } from "./layout.ts";
import { type Marker, MarkerPool, smallRequestBytes } from "./marker.ts";

export interface ProducerParts {
  readonly client: Client;
  readonly layout: Layout;
  readonly clock: QueueClock;
  readonly namer: ItemNamer;
  readonly capacity: Capacity;
}

export interface PutItem {
  readonly priority: number;
  readonly delayMs: number;
  readonly data: Uint8Array;
}

/** Items that are put atomically. */
export interface PutRequest {
  readonly items: readonly PutItem[];
  /** A znode that the same transaction deletes. Such a request is put alone, and does not wait for capacity. */
  readonly replaces?: { readonly path: string; readonly version: number } | undefined;
  /** Whether it was sent and its outcome is still unknown. */
  isSent: boolean;
}

/** By default, servers accept up to 1 MB in one request. */
const maxBatchBytes = 256 * 1024;
const maxBatchItems = 256;
/** The size of an item in a request besides its data and its directory: name, ACL, header. */
const overheadBytes = 200;
/** How long a smaller batch size is kept after a request was too large, milliseconds: lost connections may have had another cause. */
const batchLimitMs = 600_000;
/**
 * Claiming or moving an item takes a slightly larger request than putting it. A put with a large item is padded with this many checks, so that it
 * is the largest request: whatever the limits of the client and the servers are, an item that was put can also be claimed.
 */
const paddingChecks = 12;

/**
 * Puts items, one transaction at a time. Items that arrive meanwhile are batched into the next transaction. If a
 * session ends, items that were not applied are put in the next session. If it ends before the outcome is known, the
 * put fails.
 */
export class Producer {
  readonly #parts: ProducerParts;
  readonly #markers: MarkerPool;
  /** The pending requests, in order, with the functions that settle their puts. */
  readonly #pending = new Map<PutRequest, (error?: Error) => void>();
  /** Aborts the current step's waits when the first request's caller gives up; undefined while there is nothing to put. */
  #step: { readonly first: PutRequest; readonly controller: AbortController } | undefined;
  #isRunning = false;
  #batchLimit: { readonly bytes: number; readonly since: number } | undefined;

  constructor(parts: ProducerParts) {
    this.#parts = parts;
    this.#markers = new MarkerPool(parts.client, parts.layout, parts.capacity.markerDirectory, "put");
  }

  /** Resolves when all items of the request are in the queue. The signal withdraws the request if it was not sent yet. */
  put(request: PutRequest, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const unsubscribe = onAbort(signal, () => {
        this.#settle([request], signal?.reason as Error);
        if (this.#step?.first === request) this.#step.controller.abort();
      });
      this.#pending.set(request, (error) => {
        unsubscribe();
        if (error === undefined) resolve();
        else reject(error);
      });
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    // Items of the same tick share a transaction.
    await Promise.resolve();
    for (let [first] = this.#pending.keys(); first !== undefined; [first] = this.#pending.keys()) {
      this.#step = { first, controller: new AbortController() };
      const isSettled = await this.#putNext(first, this.#step.controller.signal);
      if (isSettled || this.#pending.size === 0) await this.#leaveWaitQueue();
    }
    this.#step = undefined;
    this.#isRunning = false;
  }

  /** One attempt to put a batch that starts with `first`. Returns whether the batch is settled. */
  async #putNext(first: PutRequest, signal: AbortSignal): Promise<boolean> {
    const { client, clock, capacity } = this.#parts;
    let session: Session | undefined;
    let marker: Marker | undefined;
    let batch: readonly PutRequest[] | undefined;
    try {
      session = await client.whenConnected({ signal });
      marker = this.#markers.acquire(session);
      await marker.open();
      const vacancy = await capacity.read(session);
      if (signal.aborted) return false;
      if (first.replaces === undefined && vacancy.free < first.items.length) {
        this.#markers.release(marker);
        marker = undefined;
        await capacity.wait(session, first.items.length, signal);
        return false;
      }
      batch = this.#nextBatch(vacancy.free);
      if (batch.some(({ items }) => items.some(({ delayMs }) => delayMs > 0))) await clock.read(session);
      // Callers that gave up meanwhile have already received an error with `outcome: "not-applied"`.
      batch = batch.filter((request) => this.#pending.has(request));
      if (batch.length === 0 || !(await this.#commit(marker, vacancy, batch))) return false;
      this.#settle(batch);
      return true;
    } catch (error) {
      if (batch === undefined && signal.aborted) return false;
      const { outcome } = error as { readonly outcome?: Outcome };
      // Requests before the transaction may also end as unknown, but then nothing was put.
      const isUnknown = outcome === "unknown" && batch?.some(({ isSent }) => isSent) === true;
      if (!isUnknown) for (const request of batch ?? []) request.isSent = false;
      const isSessionLost = error instanceof SessionExpiredError || session?.signal.aborted === true;
      if (isSessionLost && client.state !== "closed" && !isUnknown) return false;
      this.#settle(batch ?? [...this.#pending.keys()], (isUnknown ? error : asNotApplied(error)) as Error);
      return true;
    } finally {
      if (marker !== undefined) this.#markers.release(marker);
    }
  }

  /** The requests for the next transaction. The first is included whatever its size. */
  #nextBatch(free: number): PutRequest[] {
    const limit = this.#batchLimit;
    const maxBytes = limit !== undefined && elapsedSince(limit.since) < batchLimitMs ? limit.bytes : maxBatchBytes;
    const batch: PutRequest[] = [];
    let [items, bytes] = [0, 0];
    for (const request of this.#pending.keys()) {
      items += request.items.length;
      bytes += this.#bytesOf(request.items);
      const fits = items <= Math.min(free, maxBatchItems) && bytes <= maxBytes && request.replaces === undefined;
      if (batch.length > 0 && !fits) break;
      batch.push(request);
      if (request.replaces !== undefined) break;
    }
    return batch;
  }

  /** @returns false if nothing was applied and the next attempt may succeed */
  async #commit(marker: Marker, vacancy: Vacancy, batch: readonly PutRequest[]): Promise<boolean> {
    const bytes = this.#bytesOf(batch.flatMap(({ items }) => items));
    for (const request of batch) request.isSent = true;
    try {
      await marker.commit((transaction) => this.#add(transaction, marker, vacancy, batch), bytes);
      return true;
    } catch (error) {
      if (error instanceof TooLargeError && batch.length > 1) {
        this.#batchLimit = { bytes: bytes / 4, since: timers.performance.now() };
      } else if (!isConflict(error) || error.path === batch[0]?.replaces?.path) {
        throw error;
      }
      for (const request of batch) request.isSent = false;
      return false;
    }
  }

  #add(transaction: Transaction, marker: Marker, vacancy: Vacancy, batch: readonly PutRequest[]): void {
    const { layout, clock, namer } = this.#parts;
    let isLarge = false;
    vacancy.guard(transaction);
    for (const { items, replaces } of batch) {
      for (const item of items) {
        const { priority, delayMs, data } = item;
        const dueMs = delayMs > 0 ? clock.latestMs + Math.ceil(delayMs) : undefined;
        const path = joinPath(layout.items, namer.prefix({ priority, dueMs }, vacancy.stat));
        transaction.create(path, data, { mode: "persistent-sequential", acl: layout.acl });
        isLarge ||= this.#bytesOf([item]) > smallRequestBytes;
      }
      if (replaces !== undefined) transaction.delete(replaces.path, { version: replaces.version });
    }
    for (let check = 0; isLarge && check < paddingChecks; check++) transaction.check(marker.path);
  }

  #bytesOf(items: readonly PutItem[]): number {
    const each = overheadBytes + this.#parts.layout.items.length;
    return items.reduce((bytes, { data }) => bytes + data.length + each, 0);
  }

  #settle(requests: readonly PutRequest[], error?: Error): void {
    for (const request of requests) {
      this.#pending.get(request)?.(error);
      this.#pending.delete(request);
    }
  }

  async #leaveWaitQueue(): Promise<void> {
    const { client, layout, capacity } = this.#parts;
    await capacity.leave().catch((error: unknown) => {
      client.logger.error(`could not leave the wait queue of ${layout.root}`, { error });
    });
  }
}

/** Another producer put items first, the servers removed the empty directory, or the queue was deleted. */
function isConflict(error: unknown): error is ServerError {
  return error instanceof BadVersionError || error instanceof NoNodeError;
}
