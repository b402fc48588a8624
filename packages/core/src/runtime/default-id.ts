/**
 * The default `id` of each recipe. There are two formats, because ids are stored in znodes and programs parse them.
 *
 * @module
 */
import { hostname } from "node:os";

let host: string | undefined;

/** `hostname()` is a system call, and an application may construct a lock for each request. */
export const cachedHostname = (): string => (host ??= hostname());

/** `pid@host`, for locks, queues and double barriers. */
export function defaultContenderId(): string {
  return `${process.pid}@${cachedHostname()}`;
}

/** `host:pid`, for elections, schedules and shards. */
export function defaultParticipantId(): string {
  return `${hostname()}:${process.pid}`;
}
