import type { ChildrenCache, Client } from "@quorate/core";
import type { CallOptions } from "@quorate/core/recipe";

/**
 * Resolves when the cache has every write that was completed before the call, or has ended. The server sends the events
 * of those writes before the response to the sync, so the cache only has to finish its reads.
 *
 * After a disconnect it starts again: the next server may lag, or may be read-only, and then rejects the sync.
 */
export async function syncCache(client: Client, cache: ChildrenCache, options: CallOptions): Promise<void> {
  for (;;) {
    await client.sync(cache.path, { ...options, quorum: true });
    const stop = new AbortController();
    const first = await Promise.race([cache.caughtUp(), whenDisconnected(client, stop.signal)]);
    stop.abort();
    if (first !== "disconnected") return;
  }
}

/** Also resolves when the signal aborts. */
async function whenDisconnected(client: Client, signal: AbortSignal): Promise<"disconnected"> {
  for await (const state of client.states({ signal })) if (state !== "connected") break;
  return "disconnected";
}
