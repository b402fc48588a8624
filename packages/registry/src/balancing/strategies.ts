import { InvalidArgumentError, type RandomSource } from "@quorate/core";
import { invalidArgument } from "@quorate/core/internal";
import type { ServiceInstance } from "../entry/service-instance.ts";

/** The information that a strategy may use in addition to the candidates. */
export interface PickContext {
  /** The routing key of this pick, such as a customer id. */
  readonly key: string | undefined;
  /** A key that is unique to one discovered service and constant for its lifetime. */
  readonly ownKey: string;
  readonly random: RandomSource;
  /** The number of the last pick that chose this instance; 0 if none did. */
  lastPick(instance: ServiceInstance): number;
  /** The number of the instance's calls that were picked but not yet reported. */
  outstanding(instance: ServiceInstance): number;
}

/**
 * A load-balancing strategy. It chooses one of the candidates, of which there is at least one. It should be pure: the
 * discovered service holds all state between picks, so that one strategy can serve any number of services.
 *
 * `candidates` is the same array until something changes, so data derived from it can be cached in a `WeakMap`. If a
 * strategy throws, the error is logged and a random instance is picked.
 *
 * @returns the index of the candidate
 */
export type Strategy<Payload = unknown> = (
  candidates: readonly ServiceInstance<Payload>[],
  context: PickContext,
) => number;

/** @throws InvalidArgumentError */
export function checkStrategy(strategy: unknown, context: { readonly op: string; readonly path?: string }): void {
  if (typeof strategy !== "function") throw invalidArgument("strategy", "a function", strategy, context);
  for (const [name, factory] of Object.entries({ roundRobin, weighted, sticky, leastLoaded, random: atRandom })) {
    if (strategy !== factory) continue;
    throw new InvalidArgumentError(`strategy must be the result of ${name}(), got the function itself`, context);
  }
}

/**
 * Picks the least recently picked instance, new instances first. Each instance is therefore picked once per round, even
 * as instances are added, removed or filtered. With a filter function and more than 32 instances, it chooses from a
 * random sample of 32.
 */
export function roundRobin(): Strategy {
  const queues = new WeakMap<readonly ServiceInstance[], PickQueue>();
  return withNarrowing((candidates, { lastPick }) => {
    if (candidates.length <= sampleSize) return leastRecentlyPicked(candidates, lastPick);
    let queue = queues.get(candidates);
    if (queue === undefined) queues.set(candidates, (queue = new PickQueue(candidates, lastPick)));
    return queue.next(lastPick);
  }, toRandomSample);
}

type LastPick = PickContext["lastPick"];

function leastRecentlyPicked(candidates: readonly ServiceInstance[], lastPick: LastPick): number {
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
class PickQueue {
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

/**
 * Picks at random, in proportion to each instance's weight. A weight that is not a positive number counts as 0. An
 * instance with weight 0 is not picked while an enabled instance of the view has a positive weight, even an ejected one
 * or one that the pick's filter rejects. If all weights are 0, all instances are equally likely. Weights may change at
 * any time: picks reread them in rotation, 32 at a time.
 *
 * @param weightOf such as `({ payload }) => payload.weight`
 */
export function weighted<Payload = unknown>(
  weightOf: (instance: ServiceInstance<Payload>) => number,
): Strategy<Payload> {
  const trees = new WeakMap<readonly ServiceInstance<Payload>[], SumTree<Payload>>();
  const treeOf = (candidates: readonly ServiceInstance<Payload>[]): SumTree<Payload> => {
    let known = trees.get(candidates);
    if (known === undefined) trees.set(candidates, (known = new SumTree(candidates, weightOf)));
    else known.refreshWeights();
    return known;
  };
  const choose: Strategy<Payload> = (candidates, { random }) => treeOf(candidates).at(random.float());
  weightTrees.set(choose, treeOf as TreeOf);
  return withNarrowing(choose, toFirstMatch(drawRepeatedly(choose as Strategy)));
}

type TreeOf = (candidates: readonly ServiceInstance[]) => SumTree<unknown>;

const weightTrees = new WeakMap<Strategy<never>, TreeOf>();

/** The enabled instances that a strategy may pick, in the same array until they change. */
export function eligibleFor<Payload>(
  strategy: Strategy<Payload>,
  enabled: readonly ServiceInstance<Payload>[],
): readonly ServiceInstance<Payload>[] {
  try {
    return (weightTrees.get(strategy)?.(enabled).eligible() ?? enabled) as typeof enabled;
  } catch {
    // `weightOf` threw. The pick logs the error if it needs that instance's weight.
    return enabled;
  }
}

/** Draws repeatedly. Taking the first draw that passes a filter keeps the probabilities proportional to the weights. */
function drawRepeatedly(choose: Strategy) {
  return function* (candidates: readonly ServiceInstance[], context: PickContext): Generator<number> {
    for (;;) yield choose(candidates, context);
  };
}

/** A binary tree of sums with the weights as leaves. Choosing an instance and updating a weight take O(log n). */
class SumTree<Payload> {
  readonly #candidates: readonly ServiceInstance<Payload>[];
  readonly #weightOf: (instance: ServiceInstance<Payload>) => number;
  /** The root is at 1, the children of `n` at `2n` and `2n + 1`. */
  readonly #sums: Float64Array;
  readonly #firstLeaf: number;
  #next = 0;
  #eligible: readonly ServiceInstance<Payload>[] | undefined;

  constructor(
    candidates: readonly ServiceInstance<Payload>[],
    weightOf: (instance: ServiceInstance<Payload>) => number,
  ) {
    this.#candidates = candidates;
    this.#weightOf = weightOf;
    this.#firstLeaf = 2 ** Math.ceil(Math.log2(candidates.length));
    this.#sums = new Float64Array(2 * this.#firstLeaf);
    candidates.forEach((candidate, index) => {
      this.#sums[this.#firstLeaf + index] = usable(weightOf(candidate));
    });
    for (let node = this.#firstLeaf - 1; node > 0; node--) this.#add(node);
  }

  refreshWeights(): void {
    const { length } = this.#candidates;
    for (let count = Math.min(sampleSize, length); count > 0; count--) {
      const index = this.#next;
      this.#next = (index + 1) % length;
      const weight = usable(this.#weightOf(this.#candidates[index] as ServiceInstance<Payload>));
      let node = this.#firstLeaf + index;
      if (this.#sums[node] === weight) continue;
      if (this.#sums[node] === 0 || weight === 0) this.#eligible = undefined;
      this.#sums[node] = weight;
      while ((node >>= 1) > 0) this.#add(node);
    }
  }

  /** The candidates with a positive weight, or all if there is none. */
  eligible(): readonly ServiceInstance<Payload>[] {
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
}

function usable(weight: number): number {
  return Number.isFinite(weight) && weight > 0 ? weight : 0;
}

/**
 * Picks the same instance for the same key in every process, by rendezvous hashing (Thaler and Ravishankar 1998). When
 * an instance is removed, only its keys move, and keys move to a new instance only if it ranks first for them. A pick
 * without a key uses the discovered service's own key, so all such picks go to one instance. It ignores `warmUpMs`.
 */
export function sticky(): Strategy {
  const rankings = new WeakMap<readonly ServiceInstance[], Ranking>();
  const rankingOf = (candidates: readonly ServiceInstance[]): Ranking => {
    let ranking = rankings.get(candidates);
    if (ranking === undefined) rankings.set(candidates, (ranking = new Ranking(candidates)));
    return ranking;
  };
  const strategy = withNarrowing(
    (candidates, { key, ownKey }) => rankingOf(candidates).first(key ?? ownKey),
    toFirstMatch((candidates, { key, ownKey }) => rankingOf(candidates).all(key ?? ownKey)),
  );
  stickyStrategies.add(strategy);
  return strategy;
}

const stickyStrategies = new WeakSet<Strategy<never>>();

/** Whether `sticky()` returned this strategy. */
export function isSticky(strategy: Strategy<never>): boolean {
  return stickyStrategies.has(strategy);
}

/** The maximum number of keys whose choice is cached. */
const maxKeys = 10_000;

/**
 * Ranks a fixed set of candidates by key. The best candidate is cached per key, because a new key has to score them
 * all.
 */
class Ranking {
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

/**
 * Picks two instances at random and takes the one with fewer outstanding calls ("power of two choices", Mitzenmacher
 * 2001). A pick is outstanding until it is reported. `service.run()` and the dispatcher report automatically.
 */
export function leastLoaded(): Strategy {
  return withNarrowing((candidates, { random, outstanding }) => {
    const { length } = candidates;
    const first = Math.floor(random.float() * length);
    if (length === 1) return first;
    const second = (first + 1 + Math.floor(random.float() * (length - 1))) % length;
    const [a, b] = [candidates[first], candidates[second]];
    return a !== undefined && b !== undefined && outstanding(b) < outstanding(a) ? second : first;
  }, toRandomSample);
}

/** Picks uniformly at random. */
function atRandom(): Strategy {
  return withNarrowing((candidates, context) => Math.floor(context.random.float() * candidates.length), toRandomSample);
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

/**
 * Up to this many candidates, a strategy examines all of them, which is fast and always exact. With more, the cost of a
 * pick must not grow with their number.
 */
const sampleSize = 32;

/** All matching candidates if there are few, or else a random sample. Stops testing once the sample is full. */
function sampleOf<T>(all: readonly T[], random: RandomSource, matches: (one: T) => boolean): readonly T[] {
  if (all.length <= sampleSize) return all.filter(matches);
  const found: T[] = [];
  for (const index of shuffledIndexes(all.length, random)) {
    const one = all[index] as T;
    if (matches(one) && found.push(one) === sampleSize) break;
  }
  return found;
}

/** A lazy Fisher-Yates shuffle. */
function* shuffledIndexes(length: number, random: RandomSource): Generator<number> {
  const moved = new Map<number, number>();
  for (let left = length; left > 0; left--) {
    const at = Math.floor(random.float() * left);
    yield moved.get(at) ?? at;
    moved.set(at, moved.get(left - 1) ?? left - 1);
  }
}

/**
 * Narrows the candidates with a filter function. Its results may change between calls, so they cannot be cached. The
 * result is empty only if no candidate matches.
 */
export type Narrowing = (
  candidates: readonly ServiceInstance[],
  context: PickContext,
  matches: (instance: ServiceInstance) => boolean,
) => readonly ServiceInstance[];

const narrowings = new WeakMap<Strategy<never>, Narrowing>();

/** Attaches a narrowing to a strategy, so that a pick does not have to test every candidate. */
function withNarrowing<Payload>(strategy: Strategy<Payload>, narrowing: Narrowing): Strategy<Payload> {
  narrowings.set(strategy, narrowing);
  return strategy;
}

/**
 * Returns the function that selects the candidates to offer a strategy when a pick has a filter. For a custom strategy,
 * it tests every candidate.
 */
export function narrowingOf(strategy: Strategy<never>): Narrowing {
  return narrowings.get(strategy) ?? ((candidates, _, matches) => candidates.filter(matches));
}

/** For strategies that work equally well on a random sample. */
const toRandomSample: Narrowing = (candidates, { random }, matches) => sampleOf(candidates, random, matches);

/** For strategies that can list their choices in order: narrows to the first choice that matches. */
function toFirstMatch(
  choices: (candidates: readonly ServiceInstance[], context: PickContext) => Iterable<number>,
): Narrowing {
  return (candidates, context, matches) => {
    if (candidates.length <= sampleSize) return candidates.filter(matches);
    let tested = 0;
    for (const index of choices(candidates, context)) {
      const choice = candidates[index] as ServiceInstance;
      if (matches(choice)) return [choice];
      if (++tested === sampleSize) break;
    }
    return candidates.filter(matches);
  };
}

export { atRandom as random };
