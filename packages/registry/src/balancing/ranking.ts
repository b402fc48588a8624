import type { ServiceInstance } from "../entry/service-instance.ts";

/** The maximum number of keys whose choice is cached. */
const maxKeys = 10_000;

/**
 * Ranks a fixed set of candidates by key. The best candidate is cached per key, because a new key has to score them
 * all.
 */
export class Ranking {
  readonly #candidates: readonly ServiceInstance[];
  readonly #hashes: Uint32Array;
  readonly #chosen = new Map<string, number>();

  constructor(candidates: readonly ServiceInstance[]) {
    this.#candidates = candidates;
    this.#hashes = Uint32Array.from(candidates, ({ id }) => hash32(id));
  }

  first(key: string): number {
    const known = this.#chosen.get(key);
    if (known !== undefined) return known;
    const chosen = this.#after(mixed(hash32(key)), undefined);
    if (this.#chosen.size === maxKeys) this.#chosen.clear();
    this.#chosen.set(key, chosen);
    return chosen;
  }

  /** The candidates' indexes, best first. */
  *all(key: string): Generator<number> {
    const keyHash = mixed(hash32(key));
    let last = this.first(key);
    while (last !== -1) {
      yield last;
      last = this.#after(keyHash, last);
    }
  }

  /** The best candidate, or the best of those that rank after another one; -1 if there is none. */
  #after(keyHash: number, last: number | undefined): number {
    const hashes = this.#hashes;
    const limit = last === undefined ? Number.POSITIVE_INFINITY : mixed(keyHash ^ (hashes[last] as number));
    let chosen = -1;
    let best = -1;
    for (let index = 0; index < hashes.length; index++) {
      const score = mixed(keyHash ^ (hashes[index] as number));
      if (score < best || score > limit) continue;
      if (score === limit && !this.#isBefore(last as number, index)) continue;
      // Break ties by path, so that the order of the candidates does not matter.
      if (score === best && !this.#isBefore(index, chosen)) continue;
      best = score;
      chosen = index;
    }
    return chosen;
  }

  #isBefore(a: number, b: number): boolean {
    return (this.#candidates[a] as ServiceInstance).path < (this.#candidates[b] as ServiceInstance).path;
  }
}

/** FNV-1a over the UTF-16 units. It must never change, because other processes must compute the same hash. */
function hash32(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  }
  return hash >>> 0;
}

/** MurmurHash3's finalizer: a bijection in which every input bit affects every output bit. */
function mixed(hash: number): number {
  let bits = hash;
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
