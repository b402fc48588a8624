interface Link<T> {
  readonly value: T;
  previous: Link<T> | undefined;
  next: Link<T> | undefined;
}

/**
 * A FIFO queue of distinct values with constant-time removal. A Set is not enough: V8 skips over its deleted entries to
 * find the first value.
 */
export class LinkedQueue<T> {
  readonly #links = new Map<T, Link<T>>();
  #head: Link<T> | undefined;
  #tail: Link<T> | undefined;

  get size(): number {
    return this.#links.size;
  }

  get first(): T | undefined {
    return this.#head?.value;
  }

  find(predicate: (value: T) => boolean): T | undefined {
    let link = this.#head;
    while (link !== undefined && !predicate(link.value)) link = link.next;
    return link?.value;
  }

  /** A value that is queued already keeps its position. */
  add(value: T): void {
    if (this.#links.has(value)) return;
    const link: Link<T> = { value, previous: this.#tail, next: undefined };
    if (this.#tail === undefined) this.#head = link;
    else this.#tail.next = link;
    this.#tail = link;
    this.#links.set(value, link);
  }

  delete(value: T): void {
    const link = this.#links.get(value);
    if (link === undefined) return;
    this.#links.delete(value);
    if (link.previous === undefined) this.#head = link.next;
    else link.previous.next = link.next;
    if (link.next === undefined) this.#tail = link.previous;
    else link.next.previous = link.previous;
  }

  [Symbol.iterator](): Iterator<T> {
    return this.#links.keys();
  }
}
