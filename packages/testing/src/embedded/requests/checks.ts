import { ErrorCode } from "@quorate/protocol";
import type { ServerState } from "../server-state.ts";
import { isValidPath } from "../tree/paths.ts";
import type { Usage } from "../tree/quotas.ts";
import type { Znode } from "../tree/znode.ts";
import { refusal } from "./outcome.ts";

/** @throws Refusal BAD_ARGUMENTS */
export function checkPath(path: string): void {
  if (!isValidPath(path)) throw refusal(ErrorCode.BAD_ARGUMENTS);
}

/**
 * Checks as much of a path as ZooKeeper does before it looks for the parent of a znode to create or delete.
 *
 * @throws Refusal BAD_ARGUMENTS
 */
export function checkHasParent(path: string): void {
  if (!path.includes("/") || path.includes("\0")) throw refusal(ErrorCode.BAD_ARGUMENTS);
}

/** @throws Refusal QUOTA_EXCEEDED */
export function checkQuota(server: ServerState, path: string, change: Usage): void {
  if (server.enforceQuota && server.tree.quotas.isExceededBy(path, change)) throw refusal(ErrorCode.QUOTA_EXCEEDED);
}

/** @throws Refusal NO_NODE */
export function existing(server: ServerState, path: string): Znode {
  const node = server.tree.get(path);
  if (node === undefined) throw refusal(ErrorCode.NO_NODE);
  return node;
}

/**
 * @param asked -1 for any
 * @throws Refusal BAD_VERSION
 */
export function checkVersion(current: number, asked: number): void {
  if (asked !== -1 && asked !== current) throw refusal(ErrorCode.BAD_VERSION);
}
