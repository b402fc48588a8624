import type { CallOptions } from "../async/deadline.ts";
import type { SyncOptions } from "./znode-types.ts";

/**
 * Runs `read` after a quorum sync, so that it sees every write that was ordered before this call. This is how a caller determines the
 * outcome of a write whose response was lost: the sync is ordered after that write, which may still be in flight.
 *
 * A plain sync is not enough, because a deposed leader responds to it until it learns of its successor. The read is sent only after the
 * sync has returned: if both were sent together, a reconnect could move the read to a server that lags.
 */
export async function quorumRead<T>(
  client: { sync(path: string, options: SyncOptions): Promise<void> },
  path: string,
  options: CallOptions,
  read: () => Promise<T>,
): Promise<T> {
  await client.sync(path, { ...options, quorum: true });
  return await read();
}
