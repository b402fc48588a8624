import { timers } from "../time/timers.ts";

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
