import type { Attributes, ObservableResult } from "@opentelemetry/api";

/**
 * Counts objects by their attributes. Counts that drop to zero are still reported, because a vanishing series looks
 * like a dead process.
 */
export class Counts {
  readonly #kindOf = new WeakMap<object, string>();
  readonly #kinds = new Map<string, { readonly attributes: Attributes; count: number }>();

  /**
   * Counts the object under these attributes, instead of any previous ones.
   *
   * @returns whether these attributes are new
   */
  put(item: object, attributes: Attributes): boolean {
    this.remove(item);
    const key = JSON.stringify(attributes);
    const known = this.#kinds.get(key);
    const kind = known ?? { attributes, count: 0 };
    kind.count += 1;
    this.#kinds.set(key, kind);
    this.#kindOf.set(item, key);
    return known === undefined;
  }

  /** @returns the attributes under which the object was counted, if it was */
  remove(item: object): Attributes | undefined {
    const kind = this.#kinds.get(this.#kindOf.get(item) ?? "");
    if (kind !== undefined) kind.count -= 1;
    this.#kindOf.delete(item);
    return kind?.attributes;
  }

  readonly report = (result: ObservableResult): void => {
    for (const { count, attributes } of this.#kinds.values()) result.observe(count, attributes);
  };
}
