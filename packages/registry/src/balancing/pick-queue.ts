import type { ServiceInstance } from "../entry/service-instance.ts";

type LastPick = (instance: ServiceInstance) => number;

export function leastRecentlyPicked(candidates: readonly ServiceInstance[], lastPick: LastPick): number {
  let chosen = 0;
  let oldest = Number.POSITIVE_INFINITY;
  candidates.forEach((candidate, index) => {
    const pickedAt = lastPick(candidate);
    if (pickedAt >= oldest) return;
    oldest = pickedAt;
    chosen = index;
  });
  return chosen;
}

/**
 * A binary heap of a fixed set of candidates, with the least recently picked on top. An instance's pick number only
 * increases, so only the top needs to be rechecked.
 */
export class PickQueue {
  readonly #candidates: readonly ServiceInstance[];
  readonly #heap: Uint32Array;
  /** The last known pick numbers, by index. */
  readonly #pickedAt: Float64Array;

  constructor(candidates: readonly ServiceInstance[], lastPick: LastPick) {
    this.#candidates = candidates;
    this.#heap = Uint32Array.from(candidates, (_, index) => index);
    this.#pickedAt = Float64Array.from(candidates, (candidate) => lastPick(candidate));
    for (let at = candidates.length >> 1; at >= 0; at--) this.#sink(at);
  }

  next(lastPick: LastPick): number {
    for (;;) {
      const top = this.#heap[0] as number;
      const pickedAt = lastPick(this.#candidates[top] as ServiceInstance);
      if (pickedAt === this.#pickedAt[top]) return top;
      this.#pickedAt[top] = pickedAt;
      this.#sink(0);
    }
  }

  #sink(from: number): void {
    const heap = this.#heap;
    const sinking = heap[from] as number;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && this.#isBefore(heap[child + 1] as number, heap[child] as number)) child++;
      if (!this.#isBefore(heap[child] as number, sinking)) break;
      heap[at] = heap[child] as number;
      at = child;
    }
    heap[at] = sinking;
  }

  #isBefore(a: number, b: number): boolean {
    const [pickedA, pickedB] = [this.#pickedAt[a] as number, this.#pickedAt[b] as number];
    return pickedA === pickedB ? a < b : pickedA < pickedB;
  }
}
