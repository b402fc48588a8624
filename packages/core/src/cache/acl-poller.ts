import { timers } from "../time/timers.ts";

/** The time between two polls. */
const intervalMs = 5_000;
/**
 * Znodes per poll, across all caches of a client. This keeps the load of an idle client close to that of its heartbeat.
 */
const znodesPerPoll = 8;

/** Cycles through a changing collection, a few items at a time. */
export class RoundRobin {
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

export interface Pollable {
  /** Checks up to `count` znodes, continuing where the last call stopped. */
  poll(count: number): void;
}

/**
 * Polls the caches of one client, a few znodes at a time. The server sends no events for ACL changes, or for znodes
 * that the session has no read permission for.
 */
export class AclPoller {
  readonly #caches = new Set<Pollable>();
  #timer: ReturnType<typeof setInterval> | undefined;

  add(cache: Pollable): void {
    this.#caches.add(cache);
    if (this.#timer !== undefined) return;
    this.#timer = timers.setInterval(() => this.#poll(), intervalMs);
    this.#timer.unref();
  }

  remove(cache: Pollable): void {
    this.#caches.delete(cache);
    if (this.#caches.size > 0) return;
    timers.clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #poll(): void {
    const next = [...this.#caches].slice(0, znodesPerPoll);
    for (const cache of next) {
      // Move the cache to the back of the queue.
      this.#caches.delete(cache);
      this.#caches.add(cache);
      cache.poll(Math.floor(znodesPerPoll / next.length));
    }
  }
}
