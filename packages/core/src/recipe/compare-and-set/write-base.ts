/**
 * The base of a compare-and-set is the state of the znode that the new value was computed from. The server compares
 * only its version, which restarts at 0 in a recreated znode and goes back in a restored one. So a write must be sent
 * immediately after a response that confirms its base.
 *
 * @module
 */

import { QuorateError, type Stat } from "@quorate/protocol";
import type { CallOptions } from "../../async/deadline.ts";
import type { Client } from "../../client/client.ts";
import { ignoreNoNode } from "../../errors/server-errors.ts";
import type { Znode } from "../../operations/znode-types.ts";
import { timers } from "../../time/timers.ts";

/**
 * When each stat of the current tick was received, by `performance.now()`. A fake clock does no harm here: a jump costs
 * one more read.
 */
const receivedAt = new WeakMap<Stat, number>();

/** A tick can take a long time if a callback blocks the event loop. */
const maxAgeMs = 20;

/** Records that a server has just returned this stat. */
export function markFresh(stat: Stat): void {
  receivedAt.set(stat, performance.now());
  timers.nextTick(() => receivedAt.delete(stat));
}

/**
 * True if a server has just returned this state and the process has not waited for I/O since, so another read would
 * prove nothing more.
 */
export function isFresh({ stat }: Znode): boolean {
  return performance.now() - (receivedAt.get(stat) ?? Number.NEGATIVE_INFINITY) <= maxAgeMs;
}

/**
 * Reads the base for `compareAndSet()`, which skips its own check if it is called in the same tick. Returns undefined
 * if the znode does not exist.
 */
export async function readBase(
  client: Pick<Client, "get">,
  path: string,
  callOptions?: CallOptions,
): Promise<Znode | undefined> {
  const node = await ignoreNoNode(client.get(path, callOptions));
  if (node !== undefined) markFresh(node.stat);
  return node;
}

/** Whether both stats result from the same write. Compares the time too, because a restored ensemble reuses zxids. */
export function isSameWrite(one: Stat | undefined, other: Stat | undefined): boolean {
  return (
    one?.czxid === other?.czxid &&
    one?.version === other?.version &&
    one?.mzxid === other?.mzxid &&
    one?.mtime === other?.mtime
  );
}

/**
 * The znode was deleted and recreated while a compare-and-set was in flight, and it had the same version again. The
 * write replaced the value of the new znode with one that was computed from the old znode. Check the stored value; do
 * not retry.
 *
 * Counters and shared values check the znode's `czxid` and `mzxid` immediately before each write, and start over if
 * either has changed. The check leaves three gaps:
 *
 * - If the znode is recreated with the same version between the check and the write, the call rejects with this error.
 *   The window is one round trip, plus the server's lag and the time that the write is queued.
 * - If another object or process has read the `version` that you pass to `set()`, a shared value's `set()` cannot tell
 *   whether the znode was recreated since that read. Pass `version` and `mzxid` to `compareAndSet()` instead.
 * - Suppose that the first `increment()` creates the znode, and its response is lost. If the znode is deleted before
 *   the client can check, the client applies that write again.
 *
 * After this error, `outcome` is `"unknown"`. Check the stored value, and set it again if necessary. Do not retry the
 * change.
 */
export class ZnodeReplacedError extends QuorateError {
  static override readonly name: string = "ZnodeReplacedError";
  readonly code = "ZNODE_REPLACED";
  readonly outcome = "unknown";
}
