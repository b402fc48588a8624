import type { Client } from "@quorate/core";
import { isWithin, pause } from "@quorate/core/internal";
import type { Item } from "../view.ts";
import { cachedData } from "./cached-data.ts";
import { Items } from "./items.ts";

const coalesceMs = 100;

/**
 * Yields the items at and below a path, in no particular order: first the current ones, then after each change of a
 * znode. Changes within 100 ms are coalesced. Ends when the signal aborts.
 */
export async function* watchItems(
  client: Client,
  path: string,
  signal: AbortSignal,
): AsyncGenerator<readonly Item[], undefined> {
  await using cache = await client.cache(path, { data: cachedData, unreadable: true, signal });
  const changes = cache.changes({ signal });
  for (let seen = -1; ; ) {
    if (cache.revision !== seen) {
      seen = cache.revision;
      const items = new Items(cache);
      for (const [, znode] of cache.entries()) items.found(znode);
      const found: Item[] = [];
      while (items.isChanged) for (const { item } of items.refresh(0)) if (item !== undefined) found.push(item);
      yield found.filter((item) => isWithin(item.path, path));
    }
    if ((await changes.next()).done === true) return undefined;
    if (cache.revision !== seen) await pause(coalesceMs, signal);
  }
}
