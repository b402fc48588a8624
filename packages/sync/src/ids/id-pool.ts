/**
 * The names in a directory of worker ids, and the choice of a free id.
 *
 * Each id is a wait queue in which no contender waits: the earliest znode with the id's marker holds it. Unlike a znode
 * that is named after the id, such a znode has a name that is never reused, which fenced transactions and a release
 * need.
 *
 * @module
 */
import { sortContenders, type WaitQueue } from "@quorate/core/recipe";

const holderName = /(?:^|-)worker-(\d+)-(?:\d{10}|-\d{9,10})$/;

/** The names of all holders and waiters. */
const siblingPattern = /^_c_.*-(?:worker-\d+|waiter)--?\d+$/;

export function holdersOf(directory: string, id: number): WaitQueue {
  return { directory, marker: `worker-${id}-`, siblingPattern };
}

const waiterMarker = "waiter-";

/** The callers that wait for an id. A caller waits only for earlier callers that can use all of its ids. */
export function waitersOf(directory: string, count: number): WaitQueue {
  return {
    directory,
    marker: waiterMarker,
    siblingPattern,
    blocker: (ahead) => ahead.findLast(({ name }) => countIn(name) >= count),
  };
}

export function waiterName(count: number): string {
  return `count${count}-${waiterMarker}`;
}

/** A waiter of an earlier release does not show its count, so it may need any id. */
function countIn(name: string): number {
  return Number(/-count(\d+)-waiter-/.exec(name)?.[1] ?? Number.POSITIVE_INFINITY);
}

/** The ids below `count` that no earlier waiter can use, as one listing of the directory shows them. */
export class IdPool {
  readonly #first: number;
  readonly #count: number;
  readonly #taken = new Set<number>();

  /** @param waiter the name of the caller's znode, if it is waiting */
  constructor(names: readonly string[], count: number, waiter?: string) {
    this.#count = count;
    this.#first = 0;
    for (const { name } of sortContenders(names, waiterMarker)) {
      if (name === waiter) break;
      this.#first = Math.max(this.#first, Math.min(count, countIn(name)));
    }
    for (const name of names) {
      const id = Number(holderName.exec(name)?.[1]);
      if (id >= this.#first && id < count) this.#taken.add(id);
    }
  }

  get isExhausted(): boolean {
    return this.#taken.size === this.#count - this.#first;
  }

  /** The first free id after `lastId`, wrapping around. The pool must not be exhausted. */
  freeAfter(lastId: number): number {
    const after = (id: number): number => Math.max(this.#first, (id + 1) % this.#count);
    let id = after(lastId);
    while (this.#taken.has(id)) id = after(id);
    return id;
  }

  /**
   * One of the free ids, each with the same probability. The pool must not be exhausted.
   *
   * @param fraction a random number in [0, 1)
   */
  freeAt(fraction: number): number {
    let id = this.#first + Math.floor(fraction * (this.#count - this.#first - this.#taken.size));
    for (const taken of [...this.#taken].sort((a, b) => a - b)) if (taken <= id) id++;
    return id;
  }
}
