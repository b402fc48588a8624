import type { Stat } from "@quorate/protocol";
import type { CallOptions } from "../../async/deadline.ts";
import { InvalidArgumentError } from "../../errors/client-errors.ts";
import { throwNotApplied } from "../../errors/outcome.ts";
import { NoAuthError, NoNodeError } from "../../errors/server-errors.ts";
import { quorumRead } from "../../operations/quorum-read.ts";
import type { ZnodeOperations } from "../../operations/znode-operations.ts";
import type { Znode } from "../../operations/znode-types.ts";
import { joinPath } from "../../znode/path.ts";
import { proclamationHeaderBytes, tokenOfProclamation } from "../shared-layouts.ts";
import { hasTemporaryData, isQueuePath, mayBeTemporary } from "./temporary-znodes.ts";

/** How many children are read concurrently. */
const batchSize = 100;

/**
 * Rejects a value that would replace a leader's proclamation, which shows that the znode is an election's container. If
 * the value is written first, `proclaim()` rejects instead.
 *
 * @throws InvalidArgumentError
 */
export function assertNotElection(path: string, node: Znode | undefined): void {
  if (node?.data == null || !mayHoldProclamation(node.stat)) return;
  // The token is the czxid of a child that existed at the time of the write.
  const token = tokenOfProclamation(node.data);
  if (token === undefined || token < node.stat.czxid || token > node.stat.mzxid) return;
  const message = `${path} is an election's container, which the servers delete with its value after its last child; move the value to a path of its own, such as ${path}-value`;
  throw new InvalidArgumentError(message, { op: "set", path });
}

function mayHoldProclamation(stat: Stat | undefined): boolean {
  return stat !== undefined && stat.cversion !== 0 && stat.version !== 0 && stat.dataLength >= proclamationHeaderBytes;
}

/** A stat does not show a container, but a znode that has had children and no data was created as a parent. */
export function mayBeContainer(client: ZnodeOperations, path: string, stat: Stat | undefined): boolean {
  const isParent = stat?.version === 0 && stat.dataLength === 0 && stat.cversion !== 0;
  return isParent && path !== "/" && client.capabilities.has("containers");
}

/**
 * Rejects the first value of a znode that the servers may delete as an empty container. Sends requests only if the stat
 * is that of a directory.
 *
 * @param stat the znode's stat, or undefined if it is missing or unreadable
 * @throws InvalidArgumentError; the errors of a read, with `outcome: "not-applied"`
 */
export async function assertKeepsValue(
  client: ZnodeOperations,
  path: string,
  stat: Stat | undefined,
  { signal, timeoutMs }: CallOptions,
): Promise<void> {
  if (!mayBeContainer(client, path, stat)) return;
  const options = { signal, timeoutMs };
  const isKept = await quorumRead(client, path, options, async () => {
    if (await hasLastingDescendant(client, path, options)) return true;
    // Another client may have deleted, recreated or written the znode.
    return !mayBeContainer(client, path, await client.exists(path, options));
  }).catch(throwNotApplied);
  if (isKept) return;
  const message = `${path} is a directory: if a recipe created it, it is a container, which the servers delete with its value after its last child; move the value to a path of its own, such as ${path}-value, or create the znode with data before its children`;
  throw new InvalidArgumentError(message, { op: "set", path });
}

/** Like `assertKeepsValue()`, for a caller that has not read the znode. A write needs no read permission. */
export async function assertPathKeepsValue(client: ZnodeOperations, path: string, options: CallOptions): Promise<void> {
  const read = <T>(reading: Promise<T>): Promise<T | undefined> => ifReadable(reading).catch(throwNotApplied);
  const stat = await read(client.exists(path, options));
  if (mayHoldProclamation(stat)) assertNotElection(path, await read(client.get(path, options)));
  await assertKeepsValue(client, path, stat, options);
}

/** Like `assertPathKeepsValue()`, in one request for a znode that has a value. It transfers that value. */
export async function readAndAssertKeepsValue(
  client: ZnodeOperations,
  path: string,
  options: CallOptions,
): Promise<void> {
  const node = await ifReadable(client.get(path, options)).catch(throwNotApplied);
  assertNotElection(path, node);
  await assertKeepsValue(client, path, node?.stat, options);
}

/**
 * A znode that is not ephemeral and has never had children is taken to be persistent, so its ancestors stay too.
 *
 * It must be readable, and the znodes of a queue, a barrier or a lock do not count. A znode with a TTL looks persistent
 * but expires, so a value above one is not protected.
 */
async function hasLastingDescendant(client: ZnodeOperations, path: string, options: CallOptions): Promise<boolean> {
  const children = (await ifReadable(client.children(path, options))) ?? [];
  const names = children.filter((name) => !isQueuePath(joinPath(path, name)));
  for (let start = 0; start < names.length; start += batchSize) {
    const paths = names.slice(start, start + batchSize).map((name) => joinPath(path, name));
    const stats = await Promise.all(paths.map((child) => ifReadable(client.exists(child, options))));
    const leaves = paths.flatMap((child, index) => {
      const stat = stats[index];
      return stat?.ephemeralOwner === 0n && stat.cversion === 0 ? [{ child, stat }] : [];
    });
    if (leaves.some(({ child, stat }) => !mayBeTemporary(child, stat))) return true;
    for (const { child } of leaves) if (await hasLastingData(client, child, options)) return true;
    for (const child of paths.filter((_, index) => (stats[index]?.numChildren ?? 0) > 0)) {
      if (await hasLastingDescendant(client, child, options)) return true;
    }
  }
  return false;
}

/** A znode without read permission counts as lasting, as its stat suggests. */
function hasLastingData(client: ZnodeOperations, path: string, options: CallOptions): Promise<boolean> {
  return client.get(path, options).then(
    ({ data }) => !hasTemporaryData(path, data),
    (error: unknown) => {
      if (error instanceof NoNodeError || error instanceof NoAuthError) return error instanceof NoAuthError;
      throw error;
    },
  );
}

function ifReadable<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error: unknown) => {
    if (error instanceof NoNodeError || error instanceof NoAuthError) return undefined;
    throw error;
  });
}
