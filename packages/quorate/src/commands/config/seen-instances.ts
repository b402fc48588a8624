import type { ConfigInstance } from "@quorate/config";

type Counts = ReadonlyMap<string, number>;

/** Tracks which instances stop reporting during a wait. Instances can share an id, so it counts them for each id. */
export class SeenInstances {
  /** The most instances that one poll has listed. */
  #seen: Counts;
  #current: Counts;
  /** The ids that have reported the written version. */
  readonly #reported = new Set<string>();

  /** @param ids the instances before the write */
  constructor(ids: readonly string[]) {
    this.#seen = countsOf(ids);
    this.#current = this.#seen;
  }

  update(instances: readonly ConfigInstance[]): void {
    this.#current = countsOf(instances.map(({ id }) => id));
    this.#seen = maxOf(this.#seen, this.#current);
    for (const { id, state } of instances) if (state !== "behind") this.#reported.add(id);
  }

  get isEmpty(): boolean {
    return this.#seen.size === 0;
  }

  /** The ids of which an instance has stopped reporting. */
  get gone(): string[] {
    return [...this.#seen].filter(([id, count]) => (this.#current.get(id) ?? 0) < count).map(([id]) => id);
  }

  /**
   * The ids that have vanished before they reported the written version. One instance is enough for its id, because a
   * restarted process is listed twice until its former session expires.
   */
  get goneUnreported(): string[] {
    return [...this.#seen.keys()].filter((id) => !this.#current.has(id) && !this.#reported.has(id));
  }
}

function countsOf(ids: readonly string[]): Counts {
  return ids.reduce((counts, id) => counts.set(id, (counts.get(id) ?? 0) + 1), new Map<string, number>());
}

function maxOf(a: Counts, b: Counts): Counts {
  return [...b].reduce((most, [id, count]) => most.set(id, Math.max(count, most.get(id) ?? 0)), new Map(a));
}
