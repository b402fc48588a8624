/** A server creates the set with room for this many names. */
const initialBuckets = 8;
const loadFactor = 0.75;

/** The names of a znode's children, listed in the order of the server's `java.util.HashSet`. */
export class ChildSet {
  /** The hash of each name, in the order of insertion. */
  readonly #hashes = new Map<string, number>();
  /** The table grows and never shrinks. */
  #buckets = initialBuckets;
  #listed: readonly string[] | undefined;

  get size(): number {
    return this.#hashes.size;
  }

  has(name: string): boolean {
    return this.#hashes.has(name);
  }

  add(name: string): void {
    this.#hashes.set(name, hashOf(name));
    if (this.size > this.#buckets * loadFactor) this.#buckets *= 2;
    this.#listed = undefined;
  }

  delete(name: string): void {
    this.#hashes.delete(name);
    this.#listed = undefined;
  }

  /** The names by bucket, and within a bucket in the order of insertion. */
  list(): readonly string[] {
    if (this.#listed !== undefined) return this.#listed;
    const names = [...this.#hashes.keys()];
    const { length } = names;
    const keys = new Float64Array(length);
    let index = 0;
    for (const hash of this.#hashes.values()) keys[index] = (hash & (this.#buckets - 1)) * length + index++;
    this.#listed = Array.from(keys.sort(), (key) => names[key % length] as string);
    return this.#listed;
  }

  /** Iterates in the order of insertion, which clients never see. */
  [Symbol.iterator](): Iterator<string> {
    return this.#hashes.keys();
  }
}

/** `String.hashCode()`, spread as `HashMap` spreads it. */
function hashOf(name: string): number {
  let hash = 0;
  for (let index = 0; index < name.length; index++) hash = (Math.imul(hash, 31) + name.charCodeAt(index)) | 0;
  return hash ^ (hash >>> 16);
}
