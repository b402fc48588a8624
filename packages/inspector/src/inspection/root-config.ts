import { type Client, NoAuthError, type TreeCache } from "@quorate/core";
import { historyPathOf, isWithin, reportsPathOf } from "@quorate/core/internal";
import { cachedData } from "./cached-data.ts";
import type { ZnodeTree } from "./layouts/layout.ts";

/**
 * Caches the history and the reports of a subtree's root. They identify the root as a configuration, but are stored
 * next to it, outside the subtree. The caches close when the signal aborts.
 *
 * @param unreadable gets the paths that the client may not watch, which have no cache
 */
export async function cacheRootConfig(
  client: Client,
  root: string,
  unreadable: Set<string>,
  signal: AbortSignal,
): Promise<TreeCache[]> {
  if (root === "/") return [];
  const caches: TreeCache[] = [];
  for (const path of [historyPathOf(root), reportsPathOf(root)]) {
    try {
      caches.push(await client.cache(path, { data: cachedData, unreadable: true, signal }));
    } catch (error) {
      if (!(error instanceof NoAuthError)) throw error;
      unreadable.add(path);
    }
  }
  return caches;
}

/** A subtree together with the caches of `cacheRootConfig()`. */
export function withRootConfig(subtree: TreeCache, caches: readonly TreeCache[]): ZnodeTree {
  const cacheOf = (path: string): TreeCache => caches.find((cache) => isWithin(path, cache.path)) ?? subtree;
  return {
    path: subtree.path,
    get: (path) => cacheOf(path).get(path),
    children: (path) => cacheOf(path).children(path),
  };
}
