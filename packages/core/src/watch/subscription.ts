import type { WatchEventType } from "@quorate/protocol";
import { onAbort } from "../async/abort.ts";
import { AbortedError, ClosedError } from "../errors/client-errors.ts";
import { isWithin } from "../znode/path.ts";
import type { Resync, Watch, WatchMode, ZnodeEvent } from "./watch.ts";

export interface SubscriptionOptions {
  readonly mode: WatchMode;
  /** Called with each event at once, in place of an iterator that reads them. */
  readonly listener?: ((event: ZnodeEvent) => void) | undefined;
  readonly bufferSize: number;
  readonly signal: AbortSignal | undefined;
  /** Maps the server's paths to those that the reader gets. */
  readonly toClient: (path: string) => string;
  isConnected(): boolean;
  /** Called once when nobody wants the events any more. */
  ended(subscription: Subscription): void;
}

/** One reader of one watch: the side of the application (`Watch`) and the side of the hub. */
export class Subscription implements Watch {
  readonly path: string;
  readonly mode: WatchMode;
  readonly ready: Promise<void>;
  /** Resolves when the subscription has ended: with the server's refusal, or with undefined. Never rejects. */
  readonly ended: Promise<Error | undefined>;
  readonly #options: SubscriptionOptions;
  /** The server's path. The reader gets no events of znodes outside it. */
  readonly #scope: string;
  readonly #queue: EventQueue<ZnodeEvent>;
  readonly #resync: Resync;
  readonly #unfollow: () => void;
  #phase: "arming" | "armed" | "gap" | "ended" = "arming";
  #resyncTaken = false;
  #resyncUnread = false;
  #settleReady: { resolve(): void; reject(error: Error): void } | undefined;
  #settleEnded: (refusal: Error | undefined) => void = () => {};

  constructor(path: string, options: SubscriptionOptions) {
    this.path = options.toClient(path);
    this.mode = options.mode;
    this.#options = options;
    this.#scope = path;
    this.#resync = { type: "resync", path: this.path };
    this.#queue = new EventQueue<ZnodeEvent>({
      limit: options.bufferSize,
      compact: () => {
        this.#resyncUnread = true;
        return [this.#resync];
      },
      taken: (event) => {
        if (event.type === "resync") this.#resyncTaken = true;
      },
    });
    this.ready = new Promise((resolve, reject) => {
      this.#settleReady = { resolve, reject };
    });
    this.ready.catch(() => {});
    this.ended = new Promise((resolve) => {
      this.#settleEnded = resolve;
    });
    this.#unfollow = onAbort(options.signal, () => this.abort());
  }

  get current(): boolean {
    return this.#phase === "armed" && !this.#resyncUnread && this.#options.isConnected();
  }

  get isArmed(): boolean {
    return this.#phase === "armed";
  }

  /** The server keeps this watch from here on. */
  armed(): void {
    if (this.#phase === "arming") this.#settleReady?.resolve();
    else if (this.#phase === "gap") this.#tellResync();
    else return;
    this.#phase = "armed";
  }

  /** The reader sees nothing until the watch is armed again. */
  disarmed(): void {
    if (this.#phase === "armed") this.#phase = "gap";
  }

  /** The watch was away and is back. */
  rearmed(): void {
    this.disarmed();
    this.armed();
  }

  deliver(type: WatchEventType, path: string, zxid: bigint): void {
    if (this.#phase === "gap" || !isWithin(path, this.#scope)) return;
    this.#tell({ type, path: this.#options.toClient(path), zxid });
  }

  fail(error: Error): void {
    if (!this.#leave(error)) return;
    this.#settleEnded(error);
    this.#queue.fail(error);
  }

  end(reason: Error): void {
    if (!this.#leave(reason)) return;
    this.#settleEnded(undefined);
    this.#queue.end();
  }

  /** The caller's signal aborted. */
  abort(): void {
    const cause: unknown = this.#options.signal?.reason;
    this.end(
      new AbortedError(`watch ${this.path}: aborted by the caller's signal`, { op: "watch", path: this.path, cause }),
    );
  }

  close(): Promise<void> {
    this.end(new ClosedError(`watch ${this.path}: closed`, { op: "watch", path: this.path }));
    this.#queue.end();
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  [Symbol.asyncIterator](): AsyncIterator<ZnodeEvent, undefined> {
    return {
      next: () => this.#next(),
      return: async () => {
        await this.close();
        return { done: true, value: undefined };
      },
    };
  }

  #next(): Promise<IteratorResult<ZnodeEvent, undefined>> {
    if (this.#resyncTaken) {
      this.#resyncTaken = false;
      this.#resyncUnread = this.#queue.waiting.some((event) => event.type === "resync");
    }
    return this.#queue.next();
  }

  #tell(event: ZnodeEvent): void {
    const { listener } = this.#options;
    if (listener === undefined) this.#queue.push(event);
    else listener(event);
  }

  #tellResync(): void {
    if (this.#options.listener !== undefined) return this.#tell(this.#resync);
    this.#resyncUnread = true;
    // A resync that the reader has not read yet covers this gap as well.
    if (this.#queue.waiting.at(-1)?.type !== "resync") this.#queue.push(this.#resync);
  }

  /** False if the subscription had ended before. */
  #leave(reason: Error): boolean {
    if (this.#phase === "ended") return false;
    this.#phase = "ended";
    this.#settleReady?.reject(reason);
    this.#settleReady = undefined;
    this.#unfollow();
    this.#options.ended(this);
    return true;
  }
}

/** The limit of a buffer, and the way to make a full one smaller. */
export interface EventQueueOptions<T> {
  /** The most items that may wait for the reader before `compact` is called, at least 1. */
  readonly limit: number;
  /** Gives fewer items that stand for all of these. */
  compact(items: readonly T[]): T[];
  /** Called with each item the moment a reader gets it. */
  taken?(item: T): void;
}

interface Waiter<T> {
  resolve(result: IteratorResult<T, undefined>): void;
  reject(error: Error): void;
}

const done: IteratorReturnResult<undefined> = { done: true, value: undefined };

/** A bounded buffer between the sources of events, which never wait, and the readers. */
export class EventQueue<T> {
  readonly #options: EventQueueOptions<T>;
  #items: T[] = [];
  #waiters: Waiter<T>[] = [];
  #compactAt: number;
  #ended = false;
  #failure: Error | undefined;

  constructor(options: EventQueueOptions<T>) {
    this.#options = options;
    this.#compactAt = options.limit;
  }

  /** The waiting items, oldest first. */
  get waiting(): readonly T[] {
    return this.#items;
  }

  push(item: T): void {
    if (this.#ended) return;
    const waiter = this.#waiters.shift();
    if (waiter !== undefined) {
      this.#options.taken?.(item);
      return waiter.resolve({ done: false, value: item });
    }
    this.#items.push(item);
    if (this.#items.length <= this.#compactAt) return;
    this.#items = this.#options.compact(this.#items);
    // If compacting saves little, the queue does not try it again at every item.
    this.#compactAt = Math.max(this.#options.limit, 2 * this.#items.length);
  }

  next(): Promise<IteratorResult<T, undefined>> {
    if (this.#items.length > 0) {
      const value = this.#items.shift() as T;
      if (this.#items.length === 0) this.#compactAt = this.#options.limit;
      this.#options.taken?.(value);
      return Promise.resolve({ done: false, value });
    }
    if (this.#failure !== undefined) {
      const failure = this.#failure;
      this.#failure = undefined;
      return Promise.reject(failure);
    }
    if (this.#ended) return Promise.resolve(done);
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** Readers finish at once; waiting items are dropped. */
  end(): void {
    this.#items = [];
    this.#finish();
    for (const waiter of this.#drainWaiters()) waiter.resolve(done);
  }

  /** One reader gets the waiting items and then the error; later reads finish. */
  fail(error: Error): void {
    if (this.#ended) return;
    this.#finish();
    const [first, ...others] = this.#drainWaiters();
    if (first === undefined) this.#failure = error;
    else first.reject(error);
    for (const waiter of others) waiter.resolve(done);
  }

  #finish(): void {
    this.#ended = true;
    this.#failure = undefined;
  }

  #drainWaiters(): Waiter<T>[] {
    const waiters = this.#waiters;
    this.#waiters = [];
    return waiters;
  }
}
