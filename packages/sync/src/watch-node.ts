import { type Client, NotReadOnlyError, type Znode } from "@quorate/core";
import { isConnectionOrSessionLoss } from "@quorate/core/internal";
import { ignoreNoNode, readNewest } from "@quorate/core/recipe";

/**
 * Yields the znode (undefined if it does not exist) and then each later state of it, skipping states that were replaced
 * while the consumer was busy. States never go backwards, even if the connected server lags, unless the ensemble was
 * rebuilt and its zxids restarted. Continues across connection loss and session expiry. Ends, and removes its watch,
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
      const seen = await tryRead(client, path, { newest: last?.node?.stat.mzxid, signal });
      if (seen === undefined || (last !== undefined && isSame(seen.node, last.node))) continue;
      last = seen;
      yield seen.node;
    } while ((await events.next()).done !== true);
  } catch (error) {
    if (client.state !== "closed") throw error;
  } finally {
    void watch.close();
  }
}

/** Returns undefined if the znode cannot be read for now. The watch reports a gap once it can. */
async function tryRead(
  client: Client,
  path: string,
  { newest = -1n, signal }: { readonly newest: bigint | undefined; readonly signal: AbortSignal },
): Promise<{ readonly node: Znode | undefined } | undefined> {
  const callOptions = { signal, timeoutMs: Number.POSITIVE_INFINITY };
  try {
    const node = await ignoreNoNode(client.get(path, callOptions));
    if (node !== undefined && node.stat.mzxid >= newest) return { node };
    // A lagging server may not have the znode yet. A sync brings it up to date, but only for the session that sent the
    // sync.
    return { node: await readNewest(client.session, path, callOptions) };
  } catch (error) {
    if (isTransient(error)) return undefined;
    throw error;
  }
}

/** A rebuilt ensemble may reuse zxids, so the time is compared too. */
function isSame(one: Znode | undefined, other: Znode | undefined): boolean {
  return one?.stat.mzxid === other?.stat.mzxid && one?.stat.mtime === other?.stat.mtime;
}

/** A server without a quorum is read-only and does not know the current state, so its error is transient too. */
function isTransient(error: unknown): boolean {
  return isConnectionOrSessionLoss(error) || error instanceof NotReadOnlyError;
}
