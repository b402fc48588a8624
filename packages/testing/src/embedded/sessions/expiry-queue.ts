import { timers } from "@quorate/core/internal";

const maxTimerMs = 2 ** 31 - 1;

/**
 * Expires items after their timeouts, rounded up to a whole interval as in ZooKeeper. One timer expires all items of an
 * interval. No timer runs while the queue is empty.
 */
export class ExpiryQueue<T> {
  readonly #intervalMs: number;
  readonly #onExpired: (item: T) => void;
  readonly #dueOf = new Map<T, number>();
  /** The items by deadline, on the `performance.now()` clock. */
  readonly #buckets = new Map<number, Set<T>>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #wakesAt = Number.POSITIVE_INFINITY;
  #paused = false;

  constructor(intervalMs: number, onExpired: (item: T) => void) {
    this.#intervalMs = intervalMs;
    this.#onExpired = onExpired;
  }

  /** Adds an item, or resets its timeout. */
  touch(item: T, timeoutMs: number): void {
    const due = (Math.floor((timers.performance.now() + timeoutMs) / this.#intervalMs) + 1) * this.#intervalMs;
    const before = this.#dueOf.get(item);
    if (before === due) return;
    if (before !== undefined) this.#removeFromBucket(item, before);
    this.#dueOf.set(item, due);
    const bucket = this.#buckets.get(due);
    if (bucket === undefined) this.#buckets.set(due, new Set([item]));
    else bucket.add(item);
    if (due < this.#wakesAt) this.#wakeAt(due);
  }

  remove(item: T): void {
    const due = this.#dueOf.get(item);
    if (due === undefined) return;
    this.#dueOf.delete(item);
    this.#removeFromBucket(item, due);
    if (this.#dueOf.size === 0) this.#sleep();
  }

  /** Suspends expiry until `resume`. The clock keeps running. */
  pause(): void {
    this.#paused = true;
    this.#sleep();
  }

  /** Expires everything that is due by now. */
  resume(): void {
    this.#paused = false;
    this.#poll();
  }

  clear(): void {
    this.#sleep();
    this.#dueOf.clear();
    this.#buckets.clear();
  }

  #removeFromBucket(item: T, due: number): void {
    const bucket = this.#buckets.get(due);
    bucket?.delete(item);
    if (bucket?.size === 0) this.#buckets.delete(due);
  }

  #sleep(): void {
    timers.clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#wakesAt = Number.POSITIVE_INFINITY;
  }

  #wakeAt(moment: number): void {
    if (this.#paused) return;
    timers.clearTimeout(this.#timer);
    this.#wakesAt = moment;
    const delayMs = Math.min(Math.max(Math.ceil(moment - timers.performance.now()), 0), maxTimerMs);
    this.#timer = timers.setTimeout(() => this.#poll(), delayMs);
  }

  #poll(): void {
    this.#sleep();
    const now = timers.performance.now();
    const due = [...this.#buckets.keys()].filter((moment) => moment <= now).sort((a, b) => a - b);
    for (const moment of due) {
      const items = this.#buckets.get(moment) ?? [];
      this.#buckets.delete(moment);
      for (const item of items) {
        this.#dueOf.delete(item);
        this.#onExpired(item);
      }
    }
    const next = Math.min(...this.#buckets.keys());
    if (next < this.#wakesAt) this.#wakeAt(next);
  }
}
