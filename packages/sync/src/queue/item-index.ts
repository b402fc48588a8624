import { compareItems, type ItemName, parseItemName } from "./item-name.ts";

/** The names of a queue's items in delivery order. Each operation takes logarithmic time, however many items are claimed. */
export class ItemIndex {
  readonly #items = new Map<string, IndexedItem>();
  /** Items that have a claim on the servers. */
  #claimed = new Set<string>();
  /** Items that this process holds, is about to claim, or skips for now. */
  readonly #reserved = new Set<string>();
  /** Entries that are no longer available are dropped when they reach the top. */
  readonly #ready = new Heap<IndexedItem>((a, b) => compareItems(a.item, b.item));
  readonly #delayed = new Heap<IndexedItem>((a, b) => (a.item.dueMs ?? 0) - (b.item.dueMs ?? 0));

  /** The server time at which the next delayed item is due. */
  get nextDueMs(): number | undefined {
    while (this.#delayed.top !== undefined && !this.#exists(this.#delayed.top)) this.#delayed.pop();
    return this.#delayed.top?.item.dueMs;
  }

  reset(names: readonly string[], claims: readonly string[]): void {
    this.#claimed = new Set(claims);
    this.resetItems(names);
  }

  resetItems(names: readonly string[]): void {
    this.#items.clear();
    this.#compact();
    for (const name of names) this.add(name);
  }

  resetClaims(names: readonly string[]): void {
    const before = this.#claimed;
    this.#claimed = new Set(names);
    for (const name of before) this.#offer(this.#items.get(name));
  }

  add(name: string): void {
    const item = parseItemName(name);
    if (item === undefined || this.#items.has(name)) return;
    const entry = { item, isDue: item.dueMs === undefined, isQueued: false };
    this.#items.set(name, entry);
    if (entry.isDue) this.#offer(entry);
    else this.#delayed.push(entry);
  }

  remove(name: string): void {
    this.#items.delete(name);
    // Other processes keep consuming while this one is busy with a long job and pops nothing.
    if (this.#ready.size + this.#delayed.size > 2 * this.#items.size + 64) this.#compact();
  }

  /** Removes an item that a read did not find, unless its name has been added again since it was picked. */
  removeMissing(item: ItemName): void {
    if (this.#items.get(item.name)?.item === item) this.remove(item.name);
  }

  claim(name: string): void {
    this.#claimed.add(name);
  }

  unclaim(name: string): void {
    this.#claimed.delete(name);
    this.#offer(this.#items.get(name));
  }

  reserve(name: string): void {
    this.#reserved.add(name);
  }

  unreserve(name: string): void {
    this.#reserved.delete(name);
    this.#offer(this.#items.get(name));
  }

  isUnclaimed(name: string): boolean {
    return this.#items.has(name) && !this.#claimed.has(name);
  }

  /** Makes the items available that are due at this time, each at the position of its sequence number. */
  advanceTo(nowMs: number): void {
    while ((this.nextDueMs ?? Number.POSITIVE_INFINITY) <= nowMs) {
      const entry = this.#delayed.pop() as IndexedItem;
      entry.isDue = true;
      this.#offer(entry);
    }
  }

  /** The first available items, up to `limit`, all of one priority. */
  first(limit: number): ItemName[] {
    const found: IndexedItem[] = [];
    for (let top = this.#ready.top; top !== undefined && found.length < limit; top = this.#ready.top) {
      if (found[0] !== undefined && found[0].item.priority !== top.item.priority) break;
      this.#ready.pop();
      if (this.#isAvailable(top)) found.push(top);
      else top.isQueued = false;
    }
    for (const entry of found) this.#ready.push(entry);
    return found.map(({ item }) => item);
  }

  #offer(entry: IndexedItem | undefined): void {
    if (entry === undefined || entry.isQueued || !this.#isAvailable(entry)) return;
    entry.isQueued = true;
    this.#ready.push(entry);
  }

  #isAvailable(entry: IndexedItem): boolean {
    const { name } = entry.item;
    return entry.isDue && this.#exists(entry) && !this.#claimed.has(name) && !this.#reserved.has(name);
  }

  #exists(entry: IndexedItem): boolean {
    return this.#items.get(entry.item.name) === entry;
  }

  #compact(): void {
    for (const heap of [this.#ready, this.#delayed]) heap.retain((entry) => this.#exists(entry));
  }
}

interface IndexedItem {
  readonly item: ItemName;
  isDue: boolean;
  /** Whether it is in the heap of ready items. */
  isQueued: boolean;
}

/** A binary min-heap. */
class Heap<T> {
  readonly #compare: (a: T, b: T) => number;
  #values: T[] = [];

  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare;
  }

  get size(): number {
    return this.#values.length;
  }

  get top(): T | undefined {
    return this.#values[0];
  }

  push(value: T): void {
    const values = this.#values;
    let index = values.length;
    while (index > 0 && this.#compare(value, values[(index - 1) >> 1] as T) < 0) {
      values[index] = values[(index - 1) >> 1] as T;
      index = (index - 1) >> 1;
    }
    values[index] = value;
  }

  pop(): T | undefined {
    const values = this.#values;
    const [top] = values;
    const last = values.pop();
    if (last === undefined || values.length === 0) return top;
    let index = 0;
    for (let child = 1; child < values.length; child = 2 * index + 1) {
      if (child + 1 < values.length && this.#compare(values[child + 1] as T, values[child] as T) < 0) child++;
      if (this.#compare(last, values[child] as T) <= 0) break;
      values[index] = values[child] as T;
      index = child;
    }
    values[index] = last;
    return top;
  }

  retain(keep: (value: T) => boolean): void {
    const kept = this.#values.filter(keep);
    this.#values = [];
    for (const value of kept) this.push(value);
  }
}
