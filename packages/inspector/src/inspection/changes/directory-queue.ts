import type { Client } from "@quorate/core";
import { AttemptQueue, clientLocal } from "@quorate/core/internal";

/** An attempt takes several round trips, and never waits for another attempt. */
const maxExclusiveMs = 10_000;

interface SharedQueue {
  readonly queue: AttemptQueue;
  users: number;
}

const queuesOf = clientLocal("directory-queues", () => new Map<string, SharedQueue>());

/** Runs a client's attempts to change one service directory one at a time, in order. */
export async function queueAttempt<T>(
  client: Client,
  directory: string,
  signal: AbortSignal | undefined,
  attempt: () => Promise<T>,
): Promise<T> {
  const queues = queuesOf(client);
  const shared = queues.get(directory) ?? { queue: new AttemptQueue(maxExclusiveMs), users: 0 };
  queues.set(directory, shared);
  shared.users++;
  try {
    return await shared.queue.run(signal, attempt);
  } finally {
    if (--shared.users === 0) queues.delete(directory);
  }
}
