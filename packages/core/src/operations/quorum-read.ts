import type { Operation } from "@quorate/protocol";
import type { CallOptions } from "../async/deadline.ts";
import type { Capability } from "../driver/capability.ts";
import { NoAuthError, NoNodeError } from "../errors/server-errors.ts";
import { joinPath } from "../znode/path.ts";
import type { SyncOptions } from "./znode-types.ts";

/**
 * Runs `read` after a quorum sync, so that it sees every write that was ordered before this call. This is how a caller
 * determines the outcome of a write whose response was lost: the sync is ordered after that write, which may still be
 * in flight.
 *
 * A call that changes something must read this way too, unless it then sends a write that is conditional on the read.
 * Otherwise a lagging server makes it skip or reject a change that follows another client's write.
 *
 * A plain sync is not enough, because a deposed leader responds to it until it learns of its successor. The read is
 * sent only after the sync has returned: if both were sent together, a reconnect could move the read to a server that
 * lags.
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

/**
 * Ensures that later reads see every write that is committed or in flight. A `sync` does not ensure this on the leader,
 * which responds immediately even while proposals are pending (ZOOKEEPER-1675). But the leader orders every write after
 * those proposals, even a write that it rejects. So this function deletes a znode that does not exist.
 *
 * With `enableEagerACLCheck`, a server rejects a forbidden write locally, out of order and without the quorum. It does
 * not check the operations of a transaction early. For drivers without transactions, the znode's parent does not exist
 * either, so there is no ACL to check.
 *
 * @param uuid a fresh UUID, so that the znode cannot exist
 */
export async function quorumSync(
  send: (operation: Operation<"delete" | "multi">) => Promise<unknown>,
  capabilities: ReadonlySet<Capability>,
  path: string,
  uuid: string,
): Promise<void> {
  const deletion = { op: "delete", path: joinPath(path, `_sync_${uuid}/x`), version: -1 } as const;
  try {
    await send(capabilities.has("transactions") ? { op: "multi", operations: [deletion] } : deletion);
  } catch (error) {
    // The leader rejected it in order with all other writes.
    if (!(error instanceof NoNodeError || error instanceof NoAuthError)) throw error;
  }
}
