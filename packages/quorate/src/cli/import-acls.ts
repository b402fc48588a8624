import type { Acl, Client } from "@quorate/core";
import { catchNoAuth } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import { aclText, parseAclEntry } from "./acl-text.ts";
import { UsageError } from "./exit-status.ts";
import { dataOf, type ExportedNode, hasHiddenHash } from "./export-format.ts";
import { conflict, type ImportStep, listPaths } from "./import-plan.ts";
import { publicAccess } from "./public-access.ts";
import { inBatches } from "./subtree.ts";

export interface AclOptions {
  /** The ACL of new znodes for which the export has no usable one. */
  readonly defaultAcl?: readonly Acl[] | undefined;
  readonly signal: AbortSignal;
  readonly warn: (message: string) => void;
}

/** The ACL with which a znode is created. Undefined stands for the client's default. */
export function aclToCreate({ acl }: ExportedNode, { defaultAcl }: AclOptions): readonly Acl[] | undefined {
  return acl === undefined || hasHiddenHash(acl) ? defaultAcl : acl.map(parseAclEntry);
}

/**
 * Checks that an import neither publishes protected data nor locks its users out. Writes nothing.
 *
 * @throws UsageError if the export lacks an ACL that it needs; CommandError if an existing znode is too open
 */
export async function checkAcls(client: Client, steps: readonly ImportStep[], options: AclOptions): Promise<void> {
  if (options.defaultAcl === undefined) requireAcls(steps);
  const existing = steps.filter(({ node, stat }) => stat !== undefined && (node.acl !== undefined || node.protected));
  const found = await inBatches(existing, async (step) => {
    const stored = await ignoreNoNode(catchNoAuth(client.getAcl(step.path, { signal: options.signal })));
    return typeof stored === "object" ? [{ ...step, stored: stored.acl }] : [];
  });
  const exposed = found.flat().filter(({ action, node, stored }) => {
    if (action !== "updated" || !dataOf(node)?.length) return false;
    const wanted = node.acl?.map(parseAclEntry) ?? options.defaultAcl ?? [];
    return (publicAccess(stored) & ~publicAccess(wanted)) !== 0;
  });
  if (exposed.length > 0) {
    throw conflict(
      `anyone could read or change the protected data in ${listPaths(exposed)}; protect the destination first with 'quorate acl --set'`,
    );
  }
  const kept = listPaths(found.flat().filter(({ node, stored }) => node.acl && differs(stored, node.acl)));
  if (kept !== "")
    options.warn(`existing znodes keep their ACL, not the exported one: ${kept}; use 'quorate acl --set'`);
}

function requireAcls(steps: readonly ImportStep[]): void {
  const marked = steps.filter(({ node }) => node.protected && node.acl === undefined);
  if (marked.length > 0) {
    throw new UsageError(
      `the export has protected znodes without their ACLs: ${listPaths(marked)}; export with --acl, or import with --default-acl (open publishes the data); nothing was written`,
    );
  }
  const hidden = steps.filter(({ action, node }) => action === "created" && hasHiddenHash(node.acl));
  if (hidden.length > 0) {
    throw new UsageError(
      `the export has hidden password hashes, which would lock the users out of ${listPaths(hidden)}; export with the admin permission, or import with --default-acl; nothing was written`,
    );
  }
}

function differs(stored: readonly Acl[], exported: readonly string[]): boolean {
  const wanted = exported.map(parseAclEntry).map(aclText);
  // The server replaces `auth` with the writer's identities, so only the access of `world` can be compared then.
  const scheme = wanted.some((entry) => entry.startsWith("auth:")) ? "world:" : "";
  const acls = [stored.map(aclText), wanted].map((acl) => acl.filter((entry) => entry.startsWith(scheme)));
  const isHidden = acls.some(hasHiddenHash);
  const comparable = (entry: string): string => (isHidden ? entry.replace(/^(digest:[^:]*):[^:]*/, "$1") : entry);
  const [actual, expected] = acls.map((acl) => [...new Set(acl.map(comparable))].toSorted().join());
  return actual !== expected;
}
