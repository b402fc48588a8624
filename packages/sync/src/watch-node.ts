import { type Client, type Znode } from "@quorate/core";
import { peekState, retryIdempotent } from "@quorate/core/internal";
import { ignoreNoNode, readNewest } from "@quorate/core/recipe";

/**
 * Yields the znode (undefined if it does not exist) and then each later state of it, skipping states that were replaced
 * while the consumer was busy. States never go backwards, even if the connected server lags, unless the ensemble was
 * rebuilt and its zxids restarted. Retries transient errors, across sessions. Ends, and removes its watch,
 * when the signal aborts or the client is closed.
 */
export async function* watchNode(
  client: Client,
  path: string,
  signal: AbortSignal,
): AsyncGenerator<Znode | undefined, void, undefined> {
  // One read covers any number of buffered events.
  const watch = client.watch(path, { mode: "node", signal, bufferSize: 1 });
  const events = watch[Symbol.asyncIterator]();
  let last: { readonly node: Znode | undefined } | undefined;
  try {
    // A read before the watch is armed could miss a change.
    await watch.ready;
    do {
      const newest = last?.node?.stat.mzxid;
      const node = await retryIdempotent(client, () => read(client, path, { newest, signal }), signal);
      if (last !== undefined && isSame(node, last.node)) continue;
      last = { node };
      yield node;
    } while ((await events.next()).done !== true);
  } catch (error) {
    if (peekState(client) !== "closed") throw error;
  } finally {
    void watch.close();
  }
}

/** Reads a state that is not older than `newest`. */
async function read(
  client: Client,
  path: string,
  { newest = -1n, signal }: { readonly newest: bigint | undefined; readonly signal: AbortSignal },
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
