import type { Stat } from "@quorate/protocol";
import { soon } from "../async/promises.ts";
import type { Logger } from "../diagnostics/logger.ts";
import { ReadBatch } from "../operations/read-batch.ts";
import { type RequestExecutor, subjectOf } from "../operations/request-executor.ts";
import { timers } from "../time/timers.ts";
import type { Subscription } from "../watch/subscription.ts";
import type { HubWatchOptions } from "../watch/watch-hub.ts";

/**
 * The client operations that a cache needs, with application paths. Reads reject with NoNodeError if the znode does not
 * exist.
 */
export interface CacheReader {
  get(path: string): Promise<{ readonly data: Uint8Array | null; readonly stat: Stat }>;
  stat(path: string): Promise<Stat>;
  list(path: string): Promise<{ readonly children: readonly string[]; readonly stat: Stat }>;
  sync(path: string): Promise<void>;
  watch(path: string, options: Omit<HubWatchOptions, "toClient">): Subscription;
  /** Shared by all caches of the client. */
  readonly patrol: Patrol;
  readonly logger: Logger;
}

/** While a server is connected, reads are sent immediately, and concurrent reads of one cache are batched. */
export function cacheReader(
  caller: Pick<RequestExecutor, "call" | "chroot">,
  shared: Pick<CacheReader, "watch" | "patrol" | "logger">,
): CacheReader {
  const { toServer } = caller.chroot;
  const reads = new ReadBatch(
    (operation) => caller.call(operation, "read"),
    (operation) => subjectOf(operation, caller.chroot),
  );
  return {
    get: (path) => {
      if (reads.size === 0) soon(() => reads.send());
      return reads.add({ op: "getData", path: toServer(path), watch: false });
    },
    stat: async (path) => (await caller.call({ op: "exists", path: toServer(path), watch: false }, "read")).stat,
    list: (path) => caller.call({ op: "getChildren2", path: toServer(path), watch: false }, "read"),
    sync: async (path) => {
      await caller.call({ op: "sync", path: toServer(path) }, "read");
    },
    ...shared,
  };
}

/** The time between two polls. */
const intervalMs = 5_000;
/**
 * Znodes per poll, across all caches of a client. This keeps the load of an idle client close to that of its heartbeat.
 */
const width = 8;

/** Cycles through a changing collection, a few items at a time. */
export class Turns {
  readonly #all: () => Iterable<string>;
  #rest: Iterator<string> = [][Symbol.iterator]();

  constructor(all: () => Iterable<string>) {
    this.#all = all;
  }

  /** Returns up to `count` distinct items. */
  next(count: number): Iterable<string> {
    const taken = new Set<string>();
    for (let rounds = 0; taken.size < count && rounds < 2; ) {
      const { value, done } = this.#rest.next();
      if (done !== true) taken.add(value);
      else {
        rounds++;
        this.#rest = this.#all()[Symbol.iterator]();
      }
    }
    return taken;
  }
}

export interface Patrolled {
  /** Checks up to `count` znodes, continuing where the last call stopped. */
  lookAgain(count: number): void;
}

/**
 * Polls the caches of one client, a few znodes at a time. The server sends no events for ACL changes, or for znodes
 * that the session has no read permission for.
 */
export class Patrol {
  readonly #caches = new Set<Patrolled>();
  #timer: ReturnType<typeof setInterval> | undefined;

  join(cache: Patrolled): void {
    this.#caches.add(cache);
    if (this.#timer !== undefined) return;
    this.#timer = timers.setInterval(() => this.#round(), intervalMs);
    this.#timer.unref();
  }

  leave(cache: Patrolled): void {
    this.#caches.delete(cache);
    if (this.#caches.size > 0) return;
    timers.clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #round(): void {
    const next = [...this.#caches].slice(0, width);
    for (const cache of next) {
      // Move the cache to the back of the queue.
      this.#caches.delete(cache);
      this.#caches.add(cache);
      cache.lookAgain(Math.floor(width / next.length));
    }
  }
}
