import { type Pollable, RoundRobin } from "./acl-poller.ts";
import type { CacheScope, NodeStore } from "./cached-node.ts";

interface PolledFeed {
  readonly isLive: boolean;
  readonly isPending: boolean;
  readonly unreadable: readonly string[];
  schedule(task: "probe" | "check" | "read", path: string): void;
  resync(): void;
}

/** Chooses the requests of one cache's polls, which find the changes that the server sends no events for. */
export class FeedPoller implements Pollable {
  readonly #feed: PolledFeed;
  readonly #scope: CacheScope;
  readonly #store: NodeStore;
  readonly #unreadablePaths = new RoundRobin(() => this.#feed.unreadable);
  readonly #storedPaths = new RoundRobin(() => this.#store.paths());
  /** Whether the feed has received an event since the last poll. */
  hasNewEvents = false;
  /** Whether the next inconclusive poll has to list the root. */
  isListingDue = false;
  /** Set when the store ignores a response as too old. Only a sync can tell a lagging server from a restored one. */
  isResyncDue = false;

  constructor(feed: PolledFeed, scope: CacheScope, store: NodeStore) {
    this.#feed = feed;
    this.#scope = scope;
    this.#store = store;
  }

  poll(count: number): void {
    if (!this.#feed.isLive) return;
    const hadEvents = this.hasNewEvents;
    this.hasNewEvents = false;
    if (this.#feed.isPending) {
      // Without events the server is merely slow, and a listing would add to its load.
      if (hadEvents) this.handleInconclusivePoll();
      return;
    }
    if (this.isResyncDue) return this.#feed.resync();
    const { root } = this.#scope;
    this.#feed.schedule("probe", root);
    for (const path of this.#unreadablePaths.next(count)) this.#feed.schedule(path === root ? "check" : "read", path);
    for (const path of this.#storedPaths.next(Math.max(count - 1, 1))) {
      if (path !== root && !this.#store.unreadable.has(path)) this.#feed.schedule("probe", path);
    }
  }

  /** Probes the root now. If the result is inconclusive, the listing does not wait for a second poll. */
  probeRoot(): void {
    this.isListingDue = true;
    this.#feed.schedule("probe", this.#scope.root);
  }

  /**
   * While changes are in flight, the root's number of children cannot reveal an unreadable child. In a busy directory
   * that is true of every poll, so a cache that stores unreadable children lists the root at every second such poll.
   */
  handleInconclusivePoll(): void {
    if (!this.#scope.unreadable || this.#scope.minDepth === 0) return;
    if (this.isListingDue) this.#feed.schedule("check", this.#scope.root);
    this.isListingDue = !this.isListingDue;
  }
}
