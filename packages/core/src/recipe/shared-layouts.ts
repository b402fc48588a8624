// Parts of the recipes' stored formats that the inspector and the command also recognize. They are in core so that
// recognizing a recipe's znodes does not load the recipe.

import { joinPath, nodeName, parentPath } from "../znode/path.ts";

/** The name of the directory that holds the histories of its sibling znodes. It is not part of a configuration. */
export const historyName = ".history";

/** `/config/app` keeps its history in `/config/.history/app`. */
export function historyPathOf(path: string): string {
  return joinPath(joinPath(parentPath(path), historyName), nodeName(path));
}

/** After a revocation request, a lock's own znode has this prefix, then the holder's czxid and data. */
export const revokedHolderPrefix = "__REVOKED__ ";

/** Whether this is the data of a lock's own znode after a revocation request. */
export function isRevokedHolder(data: Uint8Array | null): boolean {
  return data !== null && Buffer.from(revokedHolderPrefix).equals(data.subarray(0, revokedHolderPrefix.length));
}
