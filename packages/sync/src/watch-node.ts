import { type CachedNode, type Client, type NodeCache, type Znode } from "@quorate/core";
import { isClosed, Notifier, retryIdempotent } from "@quorate/core/internal";
import { ignoreNoNode, readNewest } from "@quorate/core/recipe";

/**
 * Yields the znode (undefined if it does not exist) and then each later state of it, skipping states that were replaced
 * while the consumer was busy. States never go backwards, even if the connected server lags, unless the ensemble was
 * rebuilt and its zxids restarted. Retries transient errors, across sessions. Ends, and removes its watch,
 * when the signal aborts or the client is closed.
 *
 * @throws NoAuthError once the znode is found unreadable. The server sends no events for it, so a cache polls.
 */
export async function* watchNode(
  client: Client,
  path: string,
  signal: AbortSignal,
): AsyncGenerator<Znode | undefined, void, undefined> {
  let cache: NodeCache | undefined;
  let last: { readonly node: Znode | undefined } | undefined;
  try {
    cache = await client.cache(path, { mode: "node", unreadable: true, signal });
    for await (const cached of latestStates(cache)) {
      const newest = last?.node?.stat.mzxid ?? -1n;
      const isTrusted = cached !== undefined && cached.unreadable !== true && cached.stat.mzxid >= newest;
      const node = isTrusted
        ? cached
        : await retryIdempotent(client, () => read(client, path, { newest, signal }), signal);
      if (last !== undefined && isSame(node, last.node)) continue;
      last = { node };
      yield node;
    }
  } catch (error) {
    if (!isClosed(client)) throw error;
  } finally {
    void cache?.close();
  }
}

/** Yields the cached znode, and again after changes. Unlike `changes()`, it buffers no data for a slow consumer. */
async function* latestStates(cache: NodeCache): AsyncGenerator<CachedNode | undefined, void, undefined> {
  const notifier = new Notifier();
  let end: { readonly error: Error | undefined } | undefined;
  const notifyOfChanges = async (): Promise<void> => {
    for await (const _ of cache.changes()) notifier.notify();
  };
  // `ended` has the same error.
  notifyOfChanges().catch(() => {});
  void cache.ended.then((error) => {
    end = { error };
    notifier.notify();
  });
  let revision: number | undefined;
  for (;;) {
    if (end?.error !== undefined) throw end.error;
    if (end !== undefined) return;
    if (revision === cache.revision) await notifier.wait();
    else {
      revision = cache.revision;
      yield cache.get();
    }
  }
}

/** Reads a state that is not older than `newest`. */
async function read(
  client: Client,
  path: string,
  { newest, signal }: { readonly newest: bigint; readonly signal: AbortSignal },
): Promise<Znode | undefined> {
  const callOptions = { signal, timeoutMs: Number.POSITIVE_INFINITY };
  const node = await ignoreNoNode(client.get(path, callOptions));
  if (node !== undefined && node.stat.mzxid >= newest) return node;
  // A lagging server may not have the znode yet. A sync brings it up to date, but only for the session that sent the
  // sync.
  return readNewest(client.session, path, callOptions);
}

/** A rebuilt ensemble may reuse zxids, so the time is compared too. */
function isSame(one: Znode | undefined, other: Znode | undefined): boolean {
  return one?.stat.mzxid === other?.stat.mzxid && one?.stat.mtime === other?.stat.mtime;
}
