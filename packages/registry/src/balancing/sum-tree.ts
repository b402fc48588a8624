import { sampleSize } from "./narrowing.ts";

/** A binary tree of sums with the weights as leaves. Choosing an instance and updating a weight take O(log n). */
export class SumTree<T> {
  /** Whether a weight has been anything but a finite number. */
  hasInvalidWeight = false;
  readonly #candidates: readonly T[];
  readonly #weightOf: (candidate: T) => number;
  /** The root is at 1, the children of `n` at `2n` and `2n + 1`. */
  readonly #sums: Float64Array;
  readonly #firstLeaf: number;
  #next = 0;
  #eligible: readonly T[] | undefined;

  constructor(candidates: readonly T[], weightOf: (candidate: T) => number) {
    this.#candidates = candidates;
    this.#weightOf = weightOf;
    this.#firstLeaf = 2 ** Math.ceil(Math.log2(candidates.length));
    this.#sums = new Float64Array(2 * this.#firstLeaf);
    candidates.forEach((candidate, index) => {
      this.#sums[this.#firstLeaf + index] = this.#usableWeight(candidate);
    });
    for (let node = this.#firstLeaf - 1; node > 0; node--) this.#add(node);
  }

  refreshWeights(): void {
    const { length } = this.#candidates;
    for (let count = Math.min(sampleSize, length); count > 0; count--) {
      const index = this.#next;
      this.#next = (index + 1) % length;
      const weight = this.#usableWeight(this.#candidates[index] as T);
      let node = this.#firstLeaf + index;
      if (this.#sums[node] === weight) continue;
      if (this.#sums[node] === 0 || weight === 0) this.#eligible = undefined;
      this.#sums[node] = weight;
      while ((node >>= 1) > 0) this.#add(node);
    }
  }

  /** The candidates with a positive weight, or all if there is none. */
  eligible(): readonly T[] {
    this.#eligible ??= this.#candidates.filter((_, index) => this.#sum(this.#firstLeaf + index) > 0);
    return this.#eligible.length === 0 ? this.#candidates : this.#eligible;
  }

  /** @param fraction from 0 to 1 */
  at(fraction: number): number {
    const total = this.#sum(1);
    if (total === 0) return Math.floor(fraction * this.#candidates.length);
    let left = fraction * total;
    let node = 1;
    while (node < this.#firstLeaf) {
      node *= 2;
      const first = this.#sum(node);
      // Floating-point rounding may leave a sum slightly short. An instance with weight 0 must still never be chosen.
      if (left < first || this.#sum(node + 1) === 0) continue;
      left -= first;
      node++;
    }
    return node - this.#firstLeaf;
  }

  #sum(node: number): number {
    return this.#sums[node] as number;
  }

  #add(node: number): void {
    this.#sums[node] = this.#sum(2 * node) + this.#sum(2 * node + 1);
  }

  #usableWeight(candidate: T): number {
    const weight = this.#weightOf(candidate);
    if (Number.isFinite(weight)) return weight > 0 ? weight : 0;
    this.hasInvalidWeight = true;
    return 0;
  }
}
