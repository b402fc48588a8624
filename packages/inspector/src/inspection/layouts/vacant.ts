import type { CachedNode } from "@quorate/core";
import { nodeName, parentPath, tokenOfProclamation } from "@quorate/core/internal";
import type { ZnodeTree } from "./layout.ts";

// An empty directory does not show which recipe has used it. Unless the inspector has seen it in use, only its path or
// a proclamation identifies it.

export function looksLikeElection({ path, data, stat }: CachedNode): boolean {
  if (stat.ephemeralOwner !== 0n) return false;
  // The cache keeps the data of a proclamation, which starts with the term's fencing token.
  if (stat.dataLength > 0) return tokenOfProclamation(data) !== undefined;
  return /\/(?:leader|election)$|\/(?:leader|election)s?\/[^/]+$/.test(path);
}

/** How the data of a service's directory starts after a drain. */
export const drainRecordStart = '{"format":"quorate-drains/';

export function startsLikeDrainRecord(data: Uint8Array | null): boolean {
  return Buffer.from(data?.subarray(0, drainRecordStart.length) ?? []).toString("latin1") === drainRecordStart;
}

export function looksLikeService({ path, data, stat }: CachedNode): boolean {
  if (startsLikeDrainRecord(data)) return true;
  return stat.ephemeralOwner === 0n && stat.dataLength === 0 && nodeName(parentPath(path)) === "services";
}

/** Whether the path is an empty directory that has been seen in use, or looks like the recipe's. */
export function isVacant(
  path: string,
  tree: ZnodeTree,
  wasSeen: boolean,
  looksLike: (znode: CachedNode) => boolean,
): boolean {
  const znode = tree.get(path);
  return znode !== undefined && tree.children(path).length === 0 && (wasSeen || looksLike(znode));
}
