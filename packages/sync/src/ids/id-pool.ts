/**
 * The names in a directory of worker ids, and the choice of a free id.
 *
 * Each id is a wait queue in which no contender waits: the earliest znode with the id's marker holds it. Unlike a znode
 * that is named after the id, such a znode has a name that is never reused, which fenced transactions and a release need.
 *
 * @module
 */
import { sortContenders, type WaitQueue } from "@quorate/core/recipe";

const holderName = /(?:^|-)worker-(\d+)-(?:\d{10}|-\d{9,10})$/;

export function holdersOf(directory: string, id: number): WaitQueue {
  return { directory, marker: `worker-${id}-` };
}

/** The callers that wait for any id. */
export function waitersOf(directory: string): WaitQueue {
  return { directory, marker: "waiter-" };
}

/** The ids below `count`, as one listing of the directory shows them. */
export class IdPool {
  readonly hasWaiters: boolean;
  readonly #count: number;
  readonly #taken = new Set<number>();

  constructor(names: readonly string[], count: number) {
    this.#count = count;
    this.hasWaiters = sortContenders(names, "waiter-").length > 0;
    for (const name of names) {
      const id = Number(holderName.exec(name)?.[1]);
      if (id < count) this.#taken.add(id);
    }
  }

  get isExhausted(): boolean {
    return this.#taken.size === this.#count;
  }

  /** The first free id after `lastId`, wrapping around. The pool must not be exhausted. */
  freeAfter(lastId: number): number {
    let id = (lastId + 1) % this.#count;
    while (this.#taken.has(id)) id = (id + 1) % this.#count;
    return id;
  }

  /**
   * One of the free ids, each with the same probability. The pool must not be exhausted.
   *
   * @param fraction a random number in [0, 1)
   */
  freeAt(fraction: number): number {
    let id = Math.floor(fraction * (this.#count - this.#taken.size));
    for (const taken of [...this.#taken].sort((a, b) => a - b)) if (taken <= id) id++;
    return id;
  }
}
