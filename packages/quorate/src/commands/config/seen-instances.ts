import type { ConfigInstance } from "@quorate/config";

type Counts = ReadonlyMap<string, number>;

/** Tracks which instances stop reporting during a wait. Instances can share an id, so it counts them for each id. */
export class SeenInstances {
  /** The most instances that one poll has listed. */
  #seen: Counts;
  /** The most instances that one poll has listed with a report of the written version. */
  #reported: Counts = new Map();
  #current: Counts;
  #behind: Counts;

  /** @param ids the instances before the write */
  constructor(ids: readonly string[]) {
    this.#seen = countsOf(ids);
    this.#current = this.#seen;
    this.#behind = this.#seen;
  }

  update(instances: readonly ConfigInstance[]): void {
    const count = (some: readonly ConfigInstance[]): Counts => countsOf(some.map(({ id }) => id));
    this.#current = count(instances);
    this.#behind = count(instances.filter(({ state }) => state === "behind"));
    this.#seen = maxOf(this.#seen, this.#current);
    this.#reported = maxOf(this.#reported, count(instances.filter(({ state }) => state !== "behind")));
  }

  get isEmpty(): boolean {
    return this.#seen.size === 0;
  }

  /** The ids that have stopped reporting. */
  get gone(): string[] {
    return this.#idsWithFewer((id) => this.#current.get(id) ?? 0);
  }

  /** The ids that have stopped reporting before they reported the written version. */
  get goneUnreported(): string[] {
    return this.#idsWithFewer((id) => (this.#reported.get(id) ?? 0) + (this.#behind.get(id) ?? 0));
  }

  #idsWithFewer(countOf: (id: string) => number): string[] {
    return [...this.#seen].filter(([id, count]) => countOf(id) < count).map(([id]) => id);
  }
}

function countsOf(ids: readonly string[]): Counts {
  return ids.reduce((counts, id) => counts.set(id, (counts.get(id) ?? 0) + 1), new Map<string, number>());
}

function maxOf(a: Counts, b: Counts): Counts {
  return [...b].reduce((most, [id, count]) => most.set(id, Math.max(count, most.get(id) ?? 0)), new Map(a));
}
