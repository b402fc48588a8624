import type { Client } from "@quorate/core";
import { catchNoAuth, joinPath, nodeName, parentPath, pause } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import { locksAt } from "@quorate/inspector/parts";
import { contenderOf, type LockContender } from "@quorate/lock";
import { CommandError, codeOf } from "../../cli/exit-status.ts";
import { explainIdleLock } from "../listings/idle-path.ts";
import type { HeldLock } from "../locks/held-locks.ts";

/**
 * Reads the locks at exactly this path, without their descendants.
 *
 * @throws CommandError if the path does not exist
 */
export async function readLocks(client: Client, path: string, signal: AbortSignal): Promise<HeldLock[]> {
  await client.sync(path, { signal, quorum: true });
  const listings = new Map([[path, await client.children(path, { signal }).catch(explainIdleLock)]]);
  // A semaphore has these directories, and its wait queue is recognized by its sibling.
  const parts = listings.get(path)?.includes("leases") ? [joinPath(path, "leases"), joinPath(path, "locks")] : [];
  for (const at of nodeName(path) === "locks" ? [...parts, parentPath(path)] : parts) {
    const names = await ignoreNoNode(catchNoAuth(client.children(at, { signal })));
    if (typeof names === "object") listings.set(at, names);
  }
  const parent = await ignoreNoNode(client.get(path, { signal }));
  const read = async (paths: readonly string[]): Promise<LockContender[]> => {
    const found = paths.map(async (at) => {
      const znode = await ignoreNoNode(catchNoAuth(client.get(at, { signal })));
      return znode === undefined ? [] : [contenderOf(at, znode, parent)];
    });
    return (await Promise.all(found)).flat();
  };
  const locks: HeldLock[] = [];
  for (const { kind, holders, waiting } of locksAt(path, (at) => listings.get(at) ?? [])) {
    const lock = { path, kind, holders: await read(holders), queue: await read(waiting) };
    // A holder has released the lock since the listing, so a waiter may hold it now.
    if (lock.holders.length < holders.length) return readLocks(client, path, signal);
    locks.push(lock);
  }
  return locks;
}

/** Whether a current holder of the lock has this fencing token. False if the path is missing or unreadable. */
export async function isHeldWith(client: Client, path: string, token: bigint, signal: AbortSignal): Promise<boolean> {
  try {
    const locks = await readLocks(client, path, signal);
    return locks.some(({ holders }) => holders.some(({ fencingToken }) => fencingToken === token));
  } catch (error) {
    if (error instanceof CommandError || codeOf(error) === "NO_AUTH") return false;
    throw error;
  }
}

/** @returns false if the holder's znode no longer exists */
export async function deleteHolder(client: Client, holder: LockContender, signal: AbortSignal): Promise<boolean> {
  if (!(await isPresent(client, holder, signal))) return false;
  return (await ignoreNoNode(client.delete(holder.path, { signal }).then(() => true))) ?? false;
}

const pollMs = 50;

/** @returns false if the holder's znode still exists after `timeoutMs` */
export async function waitForRelease(
  client: Client,
  holder: LockContender,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  while (await isPresent(client, holder, signal)) {
    if (performance.now() >= deadline) return false;
    await pause(pollMs, signal);
  }
  return true;
}

/** Compares the czxid, because sequence numbers restart when the directory is recreated. */
async function isPresent(client: Client, holder: LockContender, signal: AbortSignal): Promise<boolean> {
  const { path, fencingToken, unreadable } = holder;
  const [, stat] = await Promise.all([client.sync(path, { signal }), catchNoAuth(client.exists(path, { signal }))]);
  return stat !== undefined && (stat === "unreadable" || unreadable === true || stat.czxid === fencingToken);
}
