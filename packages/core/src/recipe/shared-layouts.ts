// Parts of the recipes' stored formats that the inspector and the command also recognize. They are in core so that
// recognizing a recipe's znodes does not load the recipe.

import { joinPath, nodeName, parentPath } from "../znode/path.ts";

/** The name of the directory that holds the histories of its sibling znodes. It is not part of a configuration. */
export const historyName = ".history";

/** `/config/app` keeps its history in `/config/.history/app`. */
export function historyPathOf(path: string): string {
  return joinPath(joinPath(parentPath(path), historyName), nodeName(path));
}

/** The watchers of `/config/app` report in `/config/.history/app@instances`. All releases' trees skip `.history`. */
export function reportsPathOf(path: string): string {
  return `${historyPathOf(path)}@instances`;
}

/** The inverse of `reportsPathOf()`; undefined for any other path. */
export function configOfReports(directory: string): string | undefined {
  const [, parent, name] = /^(.*)\/\.history(\/[^/]+)@instances$/.exec(directory) ?? [];
  return name && `${parent}${name}`;
}

/** After a revocation request, a lock's own znode has this prefix, then the holder's czxid and data. */
export const revokedHolderPrefix = "__REVOKED__ ";

/** Whether this is the data of a lock's own znode after a revocation request. */
export function isRevokedHolder(data: Uint8Array | null): boolean {
  return data !== null && Buffer.from(revokedHolderPrefix).equals(data.subarray(0, revokedHolderPrefix.length));
}

/** The markers of Quorate, Curator, kazoo and Go clients for locks, semaphores and elections. */
const marker = "(?:lock-|lease-|(?:p-?\\d+-)?latch-|__(?:READ|WRIT|r?lock)__)";
const protectedContender = new RegExp(`/(?:_c_)?[\\da-f-]{32,}${marker}[\\d-]+$`);
const plainContender = new RegExp(`-${marker}-?\\d{10}$`);

/** Requires the UUID that lock clients put first, because other data may have a name such as `lease-1700000000`. */
export function isProtectedContenderPath(path: string): boolean {
  return protectedContender.test(path);
}

/** Also true for a contender with another prefix than a UUID. */
export function isContenderPath(path: string): boolean {
  return plainContender.test(path) || protectedContender.test(path);
}
