import type { Client } from "@quorate/core";
import { retryIdempotent } from "@quorate/core/internal";
import type { WaitQueue } from "@quorate/core/recipe";
import { type LockContender, readFirstContender } from "./contender.ts";

/**
 * Yields the holder, or undefined if the lock is free, and then each change of the holder. The caller must abort
 * `signal` when the iteration ends, as `stoppable()` does, because that removes the watch.
 *
 * It reads again after each event, and uses no cache: a process can observe thousands of locks with short queues, and a
 * cache for each lock would need more memory, and a timer to find unreadable contenders.
 */
export async function* observeHolder(
  client: Client,
  queue: WaitQueue,
  signal: AbortSignal,
): AsyncGenerator<LockContender | undefined, void, undefined> {
  // One read covers all earlier events, so one unread event is enough.
  const watch = client.watch(queue.directory, { mode: "children", bufferSize: 1, signal });
  // One-shot watches can take several requests to arm, and report no change that happens before that.
  await watch.ready;
  const read = () => retryIdempotent(client, () => readFirstContender(client, queue, { signal }), signal);
  let holder = await read();
  yield holder;
  for await (const _event of watch) {
    const previous = holder;
    holder = await read();
    if (!isSameHolder(holder, previous)) yield holder;
  }
}

/** A name can repeat in a recreated directory, and all unreadable holders have the same token. */
function isSameHolder(a: LockContender | undefined, b: LockContender | undefined): boolean {
  return a?.path === b?.path && a?.fencingToken === b?.fencingToken;
}
