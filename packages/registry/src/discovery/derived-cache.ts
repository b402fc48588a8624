import { createHash } from "node:crypto";
import type { CachedNode } from "@quorate/core";
import { nodeName } from "@quorate/core/internal";
import type { SharedSource, SourceCache } from "./shared-caches.ts";
import { StoredView } from "./stored-view.ts";

/**
 * Returns a copy of the node with other data. Its `mzxid` is a hash of that data, because views detect a change by the
 * stat.
 */
export function withData(node: CachedNode, text: string): CachedNode {
  const data = Buffer.from(text);
  const mzxid = createHash("sha256").update(data).digest().readBigUInt64BE() >> 1n;
  return { path: node.path, data, stat: { ...node.stat, mzxid } };
}

/**
 * Nodes that are computed from other caches, and recomputed when one of those changes. It ends when one of them ends.
 */
export class DerivedCache extends StoredView implements SourceCache {
  readonly #derive: () => Iterable<CachedNode>;
  readonly #isLoading: () => boolean;
  readonly #inputs = new Map<SharedSource, AbortController>();
  #isEnded = false;

  /**
   * @param derive lists all nodes; must not throw
   * @param isLoading whether an input that the nodes depend on has not been added yet
   */
  constructor(derive: () => Iterable<CachedNode>, isLoading: () => boolean = () => false) {
    super();
    this.#isLoading = isLoading;
    this.#derive = derive;
  }

  get stale(): boolean {
    return this.#isEnded || this.#isLoading() || [...this.#inputs.keys()].some(({ cache }) => cache.stale);
  }

  children(): readonly string[] {
    return Array.from(this.store.paths(), nodeName);
  }

  async settled(): Promise<void> {
    await Promise.all(Array.from(this.#inputs.keys(), ({ cache }) => cache.settled()));
    this.refresh();
  }

  /**
   * Takes over the reference, and refreshes after each change of the input. Call `refresh()` when all inputs are added.
   */
  add(input: SharedSource): void {
    if (this.#isEnded) return void input.release();
    const stop = new AbortController();
    this.#inputs.set(input, stop);
    void this.#follow(input.cache, stop.signal);
  }

  /** Releases an input. */
  remove(input: SharedSource): Promise<void> {
    this.#inputs.get(input)?.abort();
    this.#inputs.delete(input);
    return input.release();
  }

  /** Recomputes the nodes. Removals are reported first. */
  refresh(): void {
    if (this.#isEnded) return;
    const nodes = new Map(Array.from(this.#derive(), (node) => [node.path, node]));
    for (const path of [...this.store.paths()]) if (!nodes.has(path)) this.store.remove(path);
    for (const node of nodes.values()) {
      const { czxid, mzxid } = this.store.get(node.path)?.stat ?? {};
      if (czxid !== node.stat.czxid || mzxid !== node.stat.mzxid) this.store.put(node, true);
    }
  }

  /** Releases all inputs. Idempotent. */
  async close(error?: Error): Promise<void> {
    if (!this.#isEnded) this.streams.end(error);
    this.#isEnded = true;
    await Promise.all(Array.from(this.#inputs.keys(), (input) => this.remove(input)));
  }

  async #follow(cache: SourceCache, signal: AbortSignal): Promise<void> {
    let revision: number | undefined;
    try {
      for await (const _ of cache.changes({ signal })) {
        // One refresh covers all changes that are queued.
        if (revision !== cache.revision) this.refresh();
        revision = cache.revision;
      }
      if (!signal.aborted) await this.close();
    } catch (error) {
      await this.close(error as Error);
    }
  }
}
