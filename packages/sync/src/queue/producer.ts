import {
  AbortedError,
  type Client,
  NodeExistsError,
  type ServerError,
  type Session,
  SessionExpiredError,
  TooLargeError,
  type Transaction,
} from "@quorate/core";
import {
  asNotApplied,
  attemptWhenConnected,
  hasUnknownOutcome,
  inBackground,
  isClosed,
  isTransientError,
  joinPath,
  Notifier,
  onAbort,
  onBehalfOf,
  recordCaller,
  unlessAbandoned,
} from "@quorate/core/internal";
import { isConflict, retryInSession } from "@quorate/core/recipe";
import type { Capacity, Vacancy } from "./capacity.ts";
import type { QueueClock } from "./clock.ts";
import type { ItemNamer } from "./item-name.ts";
import { KeyChecker, keyBytes, takeKey } from "./keys.ts";
import type { Layout } from "./layout.ts";
import { BatchLimit, type Marker, MarkerPool, smallRequestBytes } from "./marker.ts";
import type { Sweeper } from "./sweeper.ts";

export interface ProducerParts {
  readonly client: Client;
  readonly layout: Layout;
  readonly clock: QueueClock;
  readonly namer: ItemNamer;
  readonly capacity: Capacity;
  readonly sweeper: Sweeper;
}

export interface PutItem {
  readonly priority: number;
  readonly delayMs: number;
  readonly data: Uint8Array;
}

/** Items that are put atomically. */
export interface PutRequest {
  readonly items: readonly PutItem[];
  /** The key of the request's only item. */
  readonly key?: string | undefined;
  /** A dead letter and its record, which the same transaction deletes. Such a request does not wait for capacity. */
  readonly replaces?:
    | { readonly path: string; readonly version: number; readonly record: string | undefined }
    | undefined;
  /** Generates the token of a retried dead letter, which keeps its job id. */
  readonly nextToken?: () => string;
  /** Whether it was sent and its outcome is still unknown. */
  isSent: boolean;
}

interface PendingPut {
  /** `unchecked`: it has a key, which is checked if the queue is full. Otherwise its transaction checks the key. */
  state: "encoding" | "unchecked" | "ready";
  settle(result: boolean | Error): void;
}

const maxBatchItems = 256;
/** The size of an item in a request besides its data and its directory: name, ACL, header. */
const overheadBytes = 200;
/**
 * Claiming or moving an item takes a slightly larger request than putting it. A put with a large item is padded with
 * this many checks, so that it is the largest request: whatever the limits of the client and the servers are, an item
 * that was put can also be claimed.
 */
const paddingChecks = 12;

/**
 * Puts items in the order of the calls, one transaction at a time. Items that arrive meanwhile share the next one.
 * Transient errors are retried. If a session ends, items that were not applied are put in the next session. If it ends
 * before the outcome is known, the put fails.
 */
export class Producer {
  readonly #parts: ProducerParts;
  readonly #markers: MarkerPool;
  /** In the order of the calls. */
  readonly #pending = new Map<PutRequest, PendingPut>();
  readonly #keys: KeyChecker;
  readonly #limit = new BatchLimit();
  readonly #encoded = new Notifier();
  #isChecking = false;
  /** The session in which the producer is waiting for capacity, if it is. */
  #blockedIn: Session | undefined;
  /** The first request of the current step. Undefined while idle. */
  #first: PutRequest | undefined;
  /** Aborts the current step's waits when the first request's caller gives up. Replaced only after an abort. */
  #controller = new AbortController();

  constructor(parts: ProducerParts) {
    this.#parts = parts;
    this.#keys = new KeyChecker(parts.layout);
    this.#markers = new MarkerPool(parts.layout, parts.capacity.markerDirectory, "put");
  }

  /**
   * Resolves with true when all items of the request are in the queue, or with false if its key is taken. The signal
   * withdraws the request if it was not sent yet.
   *
   * @param encoding resolves when the request has its items. Later requests wait for that, and an error rejects only
   *   this one.
   */
  put(request: PutRequest, signal: AbortSignal | undefined, encoding?: Promise<void>): Promise<boolean> {
    return new Promise((resolve, reject) => {
      encoding?.catch((error: unknown) => this.#withdraw([request], error as Error));
      signal?.throwIfAborted();
      const unsubscribe = onAbort(signal, () => {
        // Rejects first, because the reason could be a boolean.
        reject(signal?.reason as Error);
        this.#withdraw([request], false);
      });
      recordCaller(request);
      const pending: PendingPut = {
        state: "encoding",
        settle: (result) => {
          unsubscribe();
          if (typeof result === "boolean") resolve(result);
          else reject(result);
        },
      };
      this.#pending.set(request, pending);
      const onEncoded = (): void => {
        pending.state = request.key === undefined ? "ready" : "unchecked";
        this.#encoded.notify();
        if (request.key !== undefined) void this.#checkBlocked();
      };
      Promise.resolve(encoding).then(onEncoded, () => {});
      if (this.#first === undefined) void this.#run();
    });
  }

  async #run(): Promise<void> {
    for (let [first] = this.#pending.keys(); first !== undefined; [first] = this.#pending.keys()) {
      this.#first = first;
      if (this.#controller.signal.aborted) this.#controller = new AbortController();
      const { signal } = this.#controller;
      // Items of the same tick share a transaction.
      await Promise.resolve();
      await onBehalfOf(this.#pending.keys(), this.#putNext.bind(this, first, signal));
      // The next request inherits the position of one that was withdrawn, unless it is not ready to use it.
      const [next] = this.#pending.values();
      const isSettled = !this.#pending.has(first) && !signal.aborted;
      if (isSettled || next === undefined || next.state === "encoding")
        await inBackground(() => this.#parts.capacity.leave());
    }
    this.#first = undefined;
  }

  /** Tries to put a batch that starts with `first`, in one session. */
  async #putNext(first: PutRequest, signal: AbortSignal): Promise<void> {
    try {
      await attemptWhenConnected(this.#parts.client, signal, async (session) => {
        while (this.#pending.get(first)?.state === "encoding") {
          if (session.signal.aborted) return;
          const unsubscribe = onAbort(session.signal, () => this.#encoded.notify());
          await this.#encoded.wait();
          unsubscribe();
        }
        if (!signal.aborted) await retryInSession(session, () => this.#attempt(session, first, signal), signal);
      });
    } catch (error) {
      if (!signal.aborted) this.#settle([...this.#pending.keys()], asNotApplied(error) as Error);
    }
  }

  /** Like `#putNext()`, but throws a transient error if nothing was put. A retry forms a new batch. */
  async #attempt(session: Session, first: PutRequest, signal: AbortSignal): Promise<void> {
    const { client, clock, capacity } = this.#parts;
    let marker: Marker | undefined = this.#markers.acquire(session);
    let batch: readonly PutRequest[] | undefined;
    try {
      await marker.open(() => signal.aborted);
      const vacancy = await capacity.read(marker, signal);
      if (signal.aborted) return;
      if (first.replaces === undefined && vacancy.free < first.items.length) {
        this.#markers.release(marker);
        marker = undefined;
        return await this.#waitForCapacity(session, first, signal);
      }
      batch = this.#nextBatch(vacancy.free);
      if (batch.some(({ items }) => items.some(({ delayMs }) => delayMs > 0))) await clock.read(session, signal);
      // A caller that gave up meanwhile has received `outcome: "not-applied"`, and a later request may have the same
      // key.
      if (batch.every((request) => this.#pending.has(request)))
        await onBehalfOf(batch, this.#commit.bind(this, marker, vacancy, batch));
    } catch (error) {
      // Nothing was put, and the calls that still wait form the next batch.
      if (error instanceof AbortedError || (signal.aborted && (batch === undefined || error === signal.reason))) return;
      // Requests before the transaction may also end as unknown, but then nothing was put.
      if (hasUnknownOutcome(error) && batch?.some(({ isSent }) => isSent)) return this.#settle(batch, error as Error);
      for (const request of batch ?? []) request.isSent = false;
      const isSessionLost = error instanceof SessionExpiredError || session.signal.aborted;
      if (isSessionLost && !isClosed(client)) return;
      if (isTransientError(error)) throw error;
      this.#settle(batch ?? [...this.#pending.keys()], asNotApplied(error) as Error);
    } finally {
      if (marker !== undefined) this.#markers.release(marker);
    }
  }

  /** Waits for capacity for `first`. Meanwhile it settles the pending duplicates, which need none. */
  async #waitForCapacity(session: Session, first: PutRequest, signal: AbortSignal): Promise<void> {
    this.#blockedIn = session;
    void this.#checkBlocked();
    try {
      await this.#parts.capacity.wait(session, first.items.length, signal, () => {
        // Another producer may have used the capacity for the same key.
        this.#uncheck([first]);
        void this.#checkBlocked();
      });
    } finally {
      this.#blockedIn = undefined;
    }
  }

  async #checkBlocked(): Promise<void> {
    if (this.#isChecking) return;
    this.#isChecking = true;
    for (let session = this.#blockedIn; session?.signal.aborted === false; session = this.#blockedIn) {
      const requests: PutRequest[] = [];
      for (const [request, pending] of this.#pending) {
        if (pending.state !== "unchecked") continue;
        pending.state = "ready";
        if (requests.push(request) === maxBatchItems) break;
      }
      if (requests.length === 0) break;
      await onBehalfOf(requests, () => this.#settleDuplicates(session, requests));
    }
    this.#isChecking = false;
  }

  #uncheck(requests: readonly PutRequest[]): void {
    for (const request of requests) {
      const pending = this.#pending.get(request);
      if (pending !== undefined && request.key !== undefined) pending.state = "unchecked";
    }
  }

  /** Settles the requests whose keys are taken. Never rejects: an error concerns only requests with keys. */
  async #settleDuplicates(session: Session, requests: readonly PutRequest[]): Promise<void> {
    const keys = [...new Set(requests.flatMap(({ key }) => key ?? []))];
    // The result is valid only for requests that began before the reads.
    const checked = this.#pendingWith(keys);
    try {
      const findTaken = async (): Promise<string[]> =>
        checked.some((request) => this.#pending.has(request)) ? await this.#keys.findTaken(session, keys) : [];
      const taken = new Set<string | undefined>(await retryInSession(session, findTaken));
      // A request that was sent meanwhile may have taken the key itself.
      this.#withdraw(
        checked.filter(({ key, isSent }) => taken.has(key) && !isSent),
        false,
      );
    } catch (error) {
      const unsent = checked.filter(({ isSent }) => !isSent);
      if (error instanceof SessionExpiredError || session.signal.aborted) this.#uncheck(checked);
      else this.#withdraw(unsent, asNotApplied(error) as Error);
    }
  }

  /** The encoded requests that have one of these keys. */
  #pendingWith(keys: readonly string[]): PutRequest[] {
    const wanted = new Set<string | undefined>(keys);
    const found: PutRequest[] = [];
    if (wanted.size === 0) return found;
    for (const [request, { state }] of this.#pending)
      if (state !== "encoding" && wanted.has(request.key)) found.push(request);
    return found;
  }

  /** The requests for the next transaction, each key once. The first is included whatever its size. */
  #nextBatch(free: number): PutRequest[] {
    const maxBytes = this.#limit.bytes;
    const batch: PutRequest[] = [];
    const keys = new Set<string>();
    let [items, bytes] = [0, 0];
    for (const [request, { state }] of this.#pending) {
      const { key, replaces } = request;
      if (state === "encoding") break;
      if (key !== undefined && keys.has(key)) continue;
      items += request.items.length;
      bytes += this.#bytesOf(request);
      const fits = items <= maxBatchItems && bytes <= maxBytes && (items <= free || replaces !== undefined);
      if (batch.length > 0 && !fits) break;
      batch.push(request);
      if (key !== undefined) keys.add(key);
    }
    return batch;
  }

  /** Settles the batch if it is applied. Leaves it pending if nothing was applied and the next attempt may succeed. */
  async #commit(marker: Marker, vacancy: Vacancy, batch: readonly PutRequest[]): Promise<void> {
    const bytes = batch.reduce((sum, request) => sum + this.#bytesOf(request), 0);
    const keyed = this.#pendingWith(batch.flatMap(({ key }) => key ?? []));
    const isAbandoned = (): boolean => batch.some((request) => !this.#pending.has(request));
    for (const request of batch) request.isSent = true;
    try {
      const add = (transaction: Transaction): void => this.#add(transaction, marker, vacancy, batch);
      const committing = marker.commit(add, bytes, isAbandoned);
      this.#parts.capacity.readAhead(marker, committing);
      await committing;
      this.#settle(batch, true);
      if (keyed.length === 0) return;
      // The requests that are still pending have the same keys as those of the batch.
      this.#settle(keyed, false);
      this.#parts.sweeper.sweepIfDue(marker.session, "keys");
    } catch (error) {
      const isTooLarge = error instanceof TooLargeError && batch.length > 1;
      if (!isTooLarge && !isConflict(error) && !(error instanceof AbortedError)) throw error;
      for (const request of batch) request.isSent = false;
      if (isTooLarge) this.#limit.exceededBy(bytes);
      else if (!isAbandoned()) await this.#resolveConflict(marker.session, error as ServerError, batch, isAbandoned);
    }
  }

  /** Other conflicts need only a retry: another producer put items first, or a directory or the queue was removed. */
  async #resolveConflict(
    session: Session,
    error: ServerError,
    batch: readonly PutRequest[],
    isAbandoned: () => boolean,
  ): Promise<void> {
    const { layout } = this.#parts;
    const { path = "" } = error;
    // If two requests replace one dead letter, the later one has failed.
    const stale = batch.findLast(({ replaces }) => replaces?.path === path || replaces?.record === path);
    if (stale !== undefined) this.#settle([stale], error);
    else if (!path.startsWith(`${layout.keys}/`)) {
      if (error instanceof NodeExistsError) throw error;
    } else if (error instanceof NodeExistsError) await this.#settleDuplicates(session, batch);
    else await layout.ensure(session, layout.keys, unlessAbandoned(isAbandoned));
  }

  #add(transaction: Transaction, marker: Marker, vacancy: Vacancy, batch: readonly PutRequest[]): void {
    const { layout, clock, namer } = this.#parts;
    let isLarge = false;
    vacancy.guard(transaction);
    for (const { items, key, replaces, nextToken } of batch) {
      if (replaces !== undefined) transaction.delete(replaces.path, { version: replaces.version });
      if (replaces?.record !== undefined) transaction.delete(replaces.record);
      let token = nextToken?.();
      if (key !== undefined) takeKey(transaction, layout, key, (token ??= namer.recordToken()));
      for (const item of items) {
        const { priority, delayMs, data } = item;
        const dueMs = delayMs > 0 ? clock.latestMs + Math.ceil(delayMs) : undefined;
        const path = joinPath(layout.items, namer.prefix({ priority, dueMs, token }, vacancy.stat));
        transaction.create(path, data, { mode: "persistent-sequential", acl: layout.acl });
        // A dead letter has been claimed before, and padding could make it too large to retry.
        isLarge ||= replaces === undefined && this.#bytesOf({ items: [item], key }) > smallRequestBytes;
      }
    }
    for (let check = 0; isLarge && check < paddingChecks; check++) transaction.check(marker.path);
  }

  #bytesOf({ items, key }: Pick<PutRequest, "items" | "key">): number {
    const { layout } = this.#parts;
    const each = overheadBytes + layout.items.length;
    return items.reduce((bytes, { data }) => bytes + data.length + each, keyBytes(layout, key));
  }

  /** Settles requests outside the current step, which then stops waiting for them. */
  #withdraw(requests: readonly PutRequest[], result: false | Error): void {
    this.#settle(requests, result);
    if (this.#first === undefined || !requests.includes(this.#first)) return;
    this.#controller.abort();
    this.#encoded.notify();
  }

  /** @param result whether the items were added, or the error */
  #settle(requests: readonly PutRequest[], result: boolean | Error): void {
    for (const request of requests) {
      this.#pending.get(request)?.settle(result);
      this.#pending.delete(request);
    }
  }
}
