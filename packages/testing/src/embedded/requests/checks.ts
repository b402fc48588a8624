import { ErrorCode } from "@quorate/protocol";
import type { ServerState } from "../server-state.ts";
import { isValidPath } from "../tree/paths.ts";
import type { Usage } from "../tree/quotas.ts";
import type { Znode } from "../tree/znode.ts";
import { requestError } from "./outcome.ts";

/** @throws RequestError BAD_ARGUMENTS */
export function checkPath(path: string): void {
  if (!isValidPath(path)) throw requestError(ErrorCode.BAD_ARGUMENTS);
}

/**
 * The partial path validation that ZooKeeper does before it looks up the parent of a znode to create or delete.
 *
 * @throws RequestError BAD_ARGUMENTS
 */
export function checkHasParent(path: string): void {
  if (!path.includes("/") || path.includes("\0")) throw requestError(ErrorCode.BAD_ARGUMENTS);
}

/**
 * Keeper rejects writes to `/keeper` and its descendants.
 *
 * @throws RequestError BAD_ARGUMENTS
 */
export function checkNotReserved(server: ServerState, path: string): void {
  if (server.rules.keeper !== undefined && `${path}/`.startsWith("/keeper/"))
    throw requestError(ErrorCode.BAD_ARGUMENTS);
}

/** @throws RequestError QUOTA_EXCEEDED */
export function checkQuota(server: ServerState, path: string, change: Usage): void {
  if (server.enforceQuota && server.tree.quotas.isExceededBy(path, change))
    throw requestError(ErrorCode.QUOTA_EXCEEDED);
}

/** @throws RequestError NO_NODE */
export function existing(server: ServerState, path: string): Znode {
  const node = server.tree.get(path);
  if (node === undefined) throw requestError(ErrorCode.NO_NODE);
  return node;
}

/**
 * @param expected -1 matches any version
 * @throws RequestError BAD_VERSION
 */
export function checkVersion(current: number, expected: number): void {
  if (expected !== -1 && expected !== current) throw requestError(ErrorCode.BAD_VERSION);
}
