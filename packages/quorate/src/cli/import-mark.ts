/** Marks the temporary ACLs of an import, so that a repeated import can finish its work. */
import type { Acl, Client } from "@quorate/core";
import { catchNoAuth } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import { inBatches } from "./subtree.ts";

/** An entry that grants nothing. */
export const temporaryMark: Acl = { perms: 0, id: { scheme: "digest", id: "quorate-import:temporary" } };

export function isTemporary(acl: readonly Acl[]): boolean {
  return acl.some(({ id, perms }) => perms === 0 && id.id.startsWith("quorate-import:"));
}

/** Whether an import has left one of these znodes with a temporary ACL. */
export async function hasTemporaryAcl(client: Client, paths: readonly string[], signal: AbortSignal): Promise<boolean> {
  const acls = await inBatches(paths, (path) => ignoreNoNode(catchNoAuth(client.getAcl(path, { signal }))));
  return acls.some((stored) => typeof stored === "object" && isTemporary(stored.acl));
}
