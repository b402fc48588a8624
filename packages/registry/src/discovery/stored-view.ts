import type { CacheChange, CachedNode } from "@quorate/core";
import { ChangeStreams, NodeStore } from "@quorate/core/internal";

/** The reads of a cache, served from a store that the subclass fills. */
export abstract class StoredView {
  protected readonly store: NodeStore = new NodeStore((change) => this.onChange(change));
  protected readonly streams: ChangeStreams = new ChangeStreams();
  #revision = 0;

  get size(): number {
    return this.store.size;
  }

  get revision(): number {
    return this.#revision;
  }

  get(path: string): CachedNode | undefined {
    return this.store.get(path);
  }

  entries(): IterableIterator<[string, CachedNode]> {
    return this.store.entries();
  }

  changes(options: { readonly signal?: AbortSignal | undefined } = {}): AsyncIterableIterator<CacheChange, undefined> {
    return this.streams.open(options.signal);
  }

  protected onChange(change: CacheChange): void {
    this.#revision++;
    this.streams.push(change);
  }
}
