import { WatcherType } from "@quorate/protocol";
import { isTransientError } from "../errors/classify.ts";
import { RetryTimer } from "./retry-timer.ts";
import type { SessionLink } from "./session-link.ts";

/**
 * Removes watches from the server in the background, and retries after a connection loss or a transient error.
 * Otherwise the server would keep sending their events, and the driver would keep rearming them.
 */
export class WatchRemover {
  readonly #isWanted: (path: string) => boolean;
  /** The bits of WatcherType that are still to be removed, by path. */
  readonly #postponed = new Map<string, number>();
  readonly #retries = new RetryTimer(() => this.#retry());
  #link: SessionLink | undefined;

  /** @param isWanted whether a path is being watched again. Its removal then waits until it is not, or for a reconnect. */
  constructor(isWanted: (path: string) => boolean) {
    this.#isWanted = isWanted;
  }

  /** @param type bits of WatcherType */
  remove(link: SessionLink, path: string, type: number): void {
    if (link.signal.aborted || !link.capabilities.has("remove-watches")) return;
    this.#link = link;
    if (type === WatcherType.any || type === this.#postponed.get(path)) this.#postponed.delete(path);
    if (!link.connected) return this.#postpone(path, type);
    link.request({ op: "removeWatches", path, type }).then(
      () => this.#finished(),
      (error: unknown) => {
        if (this.#link !== link) return;
        // Any other error means that there is no such watch, or that this server cannot remove watches.
        if (!isTransientError(error)) return this.#finished();
        this.#postpone(path, type);
        if (link.connected) this.#retries.schedule();
      },
    );
  }

  /** Call when a path has lost its last listener. */
  onLastListenerRemoved(path: string): void {
    if (this.#postponed.has(path)) this.#retries.schedule();
  }

  /**
   * Sends the postponed removals. A persistent watch is removed even if its path is watched again: the driver has just
   * rearmed it, and up to 3.8 it replaces the path's other watches (ZOOKEEPER-4466).
   *
   * @returns the paths whose watches the caller must arm again
   */
  reconnected(link: SessionLink): ReadonlySet<string> {
    this.#retry();
    const cleared = new Set<string>();
    for (const [path, type] of this.#postponed) if (type === WatcherType.any) cleared.add(path);
    for (const path of cleared) this.remove(link, path, WatcherType.any);
    return cleared;
  }

  #retry(): void {
    const link = this.#link;
    if (link?.connected !== true) return;
    for (const [path, type] of [...this.#postponed]) {
      if (!this.#isWanted(path)) this.remove(link, path, type);
    }
  }

  /** Call when the session has ended, which removes its watches. */
  clear(): void {
    this.#link = undefined;
    this.#postponed.clear();
    this.#retries.reset();
  }

  #postpone(path: string, type: number): void {
    this.#postponed.set(path, (this.#postponed.get(path) ?? 0) | type);
  }

  #finished(): void {
    if (this.#postponed.size === 0) this.#retries.reset();
  }
}
