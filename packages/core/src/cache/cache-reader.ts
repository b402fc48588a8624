import type { Stat } from "@quorate/protocol";
import { soon } from "../async/promises.ts";
import type { Logger } from "../diagnostics/logger.ts";
import { ReadBatch } from "../operations/read-batch.ts";
import { type RequestExecutor, subjectOf } from "../operations/request-executor.ts";
import { timers } from "../time/timers.ts";
import type { Subscription } from "../watch/subscription.ts";
import type { HubWatchOptions } from "../watch/watch-hub.ts";

/** The part of a client that a cache needs, with the application's paths. Reads reject with NoNodeError if the znode does not exist. */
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

/** While a server is connected, reads leave at once, many reads of one cache in one write. */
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

/** The time between two rounds, milliseconds. */
const intervalMs = 5_000;
/** Znodes per round, over all caches of a client: an idle client costs the servers little more than its heartbeat. */
const width = 8;

/** Goes round all items, a few at a time. */
export class Turns {
  readonly #all: () => Iterable<string>;
  #rest: Iterator<string> = [][Symbol.iterator]();

  constructor(all: () => Iterable<string>) {
    this.#all = all;
  }

  /** Gives no item twice. */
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
  /** Looks at the next `count` znodes, or at fewer. */
  lookAgain(count: number): void;
}

/**
 * Makes the caches of one client look again, a few znodes at a time: the servers report no change of an ACL, and report nothing about a znode to a
 * session that may not read it.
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
      // Moves the cache to the end of the line.
      this.#caches.delete(cache);
      this.#caches.add(cache);
      cache.lookAgain(Math.floor(width / next.length));
    }
  }
}
