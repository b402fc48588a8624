import type { Acl, WatchEventType } from "@quorate/protocol";
import { parentOf } from "../tree/paths.ts";

/** A connection, as the watches see it. */
export interface Watcher {
  readonly sessionId: bigint;
  /** @param acl if given, the client is notified only if this ACL grants it read permission */
  notify(type: WatchEventType, path: string, acl?: readonly Acl[]): void;
}

export type WatchMode = "one-shot" | "persistent" | "recursive";

const noWatchers: ReadonlySet<Watcher> = new Set();

/**
 * The watchers of each path. A server has one table for data watches and one for child watches. This emulates
 * org.apache.zookeeper.server.watch.WatchManager of 3.8.0, including its quirks: a connection has one mode per path, so
 * a one-shot watch replaces a persistent one (ZOOKEEPER-4466), and a removal removes both (ZOOKEEPER-4471).
 */
export class WatchTable {
  readonly #watchers = new Map<string, Set<Watcher>>();
  readonly #modes = new Map<Watcher, Map<string, WatchMode>>();
  #recursive = 0;
  /** No recursive watch has had a longer path, so the longer ancestors of a deep znode need no lookup. */
  #maxRecursiveLength = 0;

  /** Paths by watcher. */
  get byWatcher(): ReadonlyMap<Watcher, ReadonlyMap<string, WatchMode>> {
    return this.#modes;
  }

  /** Watchers by path. */
  get byPath(): ReadonlyMap<string, ReadonlySet<Watcher>> {
    return this.#watchers;
  }

  get size(): number {
    let size = 0;
    for (const paths of this.#modes.values()) size += paths.size;
    return size;
  }

  add(path: string, watcher: Watcher, mode: WatchMode): void {
    const watchers = this.#watchers.get(path);
    if (watchers === undefined) this.#watchers.set(path, new Set([watcher]));
    else watchers.add(watcher);
    let modes = this.#modes.get(watcher);
    if (modes === undefined) {
      modes = new Map();
      this.#modes.set(watcher, modes);
    }
    this.#countRecursive(modes.get(path), mode);
    modes.set(path, mode);
    if (mode === "recursive") this.#maxRecursiveLength = Math.max(this.#maxRecursiveLength, path.length);
  }

  /** @returns whether the watch existed */
  remove(path: string, watcher: Watcher): boolean {
    const modes = this.#modes.get(watcher);
    const mode = modes?.get(path);
    if (modes === undefined || mode === undefined) return false;
    modes.delete(path);
    if (modes.size === 0) this.#modes.delete(watcher);
    this.#countRecursive(mode, undefined);
    const watchers = this.#watchers.get(path);
    watchers?.delete(watcher);
    if (watchers?.size === 0) this.#watchers.delete(path);
    return true;
  }

  removeAllOf(watcher: Watcher): void {
    for (const path of [...(this.#modes.get(watcher)?.keys() ?? [])]) this.remove(path, watcher);
  }

  /** As in 3.8.0, any client's watch on the path counts. */
  contains(path: string): boolean {
    return this.#watchers.has(path);
  }

  /**
   * Notifies the watchers of the path and, for most changes, the recursive watchers of its ancestors.
   *
   * @param acl the znode's ACL; if undefined, permissions are not checked
   * @param skipped watchers that were already notified of this change
   * @returns the triggered watchers, including those without read permission
   */
  trigger(
    path: string,
    type: WatchEventType,
    acl: readonly Acl[] | undefined,
    skipped?: ReadonlySet<Watcher>,
  ): ReadonlySet<Watcher> {
    const triggered = this.#takeTriggered(path, type);
    for (const watcher of triggered) {
      if (skipped?.has(watcher) !== true) watcher.notify(type, path, acl);
    }
    return triggered;
  }

  #takeTriggered(path: string, type: WatchEventType): ReadonlySet<Watcher> {
    const own = this.#watchers.get(path);
    if (own === undefined && this.#recursive === 0) return noWatchers;
    const triggered = new Set<Watcher>();
    for (const watcher of own ?? []) {
      const mode = this.#modes.get(watcher)?.get(path);
      if (mode !== "recursive" || type !== "childrenChanged") triggered.add(watcher);
      if (mode === "one-shot") this.remove(path, watcher);
    }
    if (this.#recursive > 0 && type !== "childrenChanged" && path !== "/") this.#addRecursiveAbove(path, triggered);
    return triggered;
  }

  #addRecursiveAbove(path: string, triggered: Set<Watcher>): void {
    for (let above = parentOf(path.slice(0, this.#maxRecursiveLength + 1)); ; above = parentOf(above)) {
      for (const watcher of this.#watchers.get(above) ?? []) {
        if (this.#modes.get(watcher)?.get(above) === "recursive") triggered.add(watcher);
      }
      if (above === "/") return;
    }
  }

  #countRecursive(before: WatchMode | undefined, after: WatchMode | undefined): void {
    if (before === "recursive") this.#recursive--;
    if (after === "recursive") this.#recursive++;
  }
}
