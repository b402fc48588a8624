/**
 * Says what blocks a lock, for the message of a TimeoutError.
 *
 * @module
 */

import type { Client } from "@quorate/core";
import { clientLocal, describeValue, hex } from "@quorate/core/internal";
import { type CallOptions, type WaitQueue, withDeadline } from "@quorate/core/recipe";
import { type LockContender, readFirstContender } from "./contender.ts";

/**
 * Describes the holder of one of these queues for an error message. Returns undefined if there is no holder or the
 * lookup times out.
 *
 * @param nestingRemedy ends the description if this client is the holder
 */
export async function describeHolder(
  client: Client,
  queues: readonly WaitQueue[],
  timeoutMs: number,
  nestingRemedy?: string,
): Promise<string | undefined> {
  const descriptions = queues.map(async (queue) => {
    const key = JSON.stringify([queue.directory, queue.marker, queue.others]);
    const holder = await sharedLookup(client, key, timeoutMs, (inner) => readFirstContender(client, queue, inner));
    if (holder === undefined) return undefined;
    const text = `${queue.directory} is held by ${describeContender(holder)}`;
    if (holder.sessionId !== client.session.id) return text;
    const nesting = "The holder is this client. If this call is nested in the holder's callback, it waits for itself";
    return nestingRemedy === undefined ? `${text}. ${nesting}` : `${text}. ${nesting}: ${nestingRemedy}`;
  });
  const found = await Promise.allSettled(descriptions);
  return found.flatMap((each) => (each.status === "fulfilled" && each.value) || [])[0];
}

/** A client's lookups in flight, by key. */
const lookupsOf = clientLocal("holder-lookups", () => new Map<string, Promise<unknown>>());

/**
 * Reads a detail for the message of a TimeoutError. Waiters that time out together share one read.
 *
 * @param key equal for the calls whose `read` has the same result
 * @returns undefined if the read fails or times out
 */
export function sharedLookup<T>(
  client: Client,
  key: string,
  timeoutMs: number,
  read: (options: CallOptions) => Promise<T>,
): Promise<T | undefined> {
  const context = { op: "holder" };
  const inFlight = lookupsOf(client);
  const lookup =
    (inFlight.get(key) as Promise<T> | undefined) ??
    withDeadline({ timeoutMs }, context, read).finally(() => inFlight.delete(key));
  inFlight.set(key, lookup);
  // The shared read has the timeout of its first caller.
  return withDeadline({ timeoutMs }, context, () => lookup).catch(() => undefined);
}

/** Names a contender in an error message. */
export function describeContender({ path, id, host, sessionId, since, unreadable }: LockContender): string {
  if (unreadable) return `${path} (no read permission)`;
  const name = id ?? host;
  const session = `session ${hex(sessionId)}`;
  // oxlint-disable-next-line no-restricted-globals -- formats a time for display
  const time = new Date(since).toISOString();
  return `${name === undefined ? session : `${describeValue(name)} (${session})`} since ${time}`;
}
