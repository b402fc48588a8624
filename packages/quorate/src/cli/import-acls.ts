import { type Acl, type Client, openAcl } from "@quorate/core";
import { catchNoAuth } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import { aclText, explicitAcl, parsePermissions, parseStoredAcl } from "./acl-text.ts";
import { enclosingShell } from "./enclosing-shell.ts";
import { UsageError } from "./exit-status.ts";
import { dataOf, type ExportedNode, hasHiddenHash } from "./export-format.ts";
import { isTemporary } from "./import-mark.ts";
import { conflict, type ImportStep, listPaths } from "./import-plan.ts";
import { publicAccess } from "./public-access.ts";
import { inBatches } from "./subtree.ts";

export interface AclOptions {
  /** The ACL with which the client was opened. */
  readonly clientAcl?: readonly Acl[] | undefined;
  /** The ACL that the user has chosen for protected znodes for which the export has no usable one. */
  readonly defaultAcl?: readonly Acl[] | undefined;
  readonly signal: AbortSignal;
  readonly warn: (message: string) => void;
}

/** A line of the shell has no connection options. */
const aclOption = (): string => (enclosingShell.getStore() ? "'quorate shell --default-acl'" : "--default-acl");

/** The final ACL of a new znode. Undefined stands for the client's default. */
export function aclToCreate({ acl }: ExportedNode, options: AclOptions): readonly Acl[] | undefined {
  return acl === undefined || hasHiddenHash(acl) ? (options.defaultAcl ?? options.clientAcl) : parseStoredAcl(acl);
}

/**
 * Checks that an import neither publishes protected data nor locks its users out. Writes nothing.
 *
 * @returns the znodes that an earlier import has left with a temporary ACL
 * @throws UsageError if the export lacks an ACL that it needs; CommandError if an existing znode is too open
 */
export async function checkAcls(
  client: Client,
  steps: readonly ImportStep[],
  options: AclOptions,
): Promise<ImportStep[]> {
  const existing = steps.filter(
    ({ node, stat }) => stat !== undefined && (node.protected || aclToCreate(node, options)),
  );
  const found = await inBatches(existing, async (step) => {
    const stored = await ignoreNoNode(catchNoAuth(client.getAcl(step.path, { signal: options.signal })));
    return typeof stored === "object" ? [{ ...step, stored: stored.acl }] : [];
  });
  const unfinished = found.flat().filter(({ stored }) => isTemporary(stored));
  if (options.defaultAcl === undefined)
    requireAcls([...steps.filter(({ action }) => action === "created"), ...unfinished]);
  const exposed = found.flat().filter(({ action, node, stored }) => {
    if (action !== "updated" || !dataOf(node)?.length) return false;
    return (publicAccess(stored) & ~acceptedAccess(node, options)) !== 0;
  });
  if (exposed.length > 0) {
    const ifPublic = exposed.some(({ node }) => node.acl === undefined)
      ? `, or accept that with ${aclOption()} read or open`
      : "";
    throw conflict(
      `anyone could read or change the protected data in ${listPaths(exposed)}; protect the destination first with 'quorate acl --set'${ifPublic}`,
    );
  }
  const kept = found.flat().filter(({ node, stored }) => node.acl && !isTemporary(stored) && differs(stored, node.acl));
  if (kept.length > 0)
    options.warn(`existing znodes keep their ACL, not the exported one: ${listPaths(kept)}; use 'quorate acl --set'`);
  return unfinished;
}

/** The access that anyone may have to a znode's data: as in the original, or as the user has chosen. */
function acceptedAccess(node: ExportedNode, { defaultAcl }: AclOptions): number {
  if (node.acl !== undefined) return publicAccess(parseStoredAcl(node.acl));
  if (!node.protected) return publicAccess(openAcl);
  return parsePermissions(node.public ?? "") | (defaultAcl === undefined ? 0 : publicAccess(defaultAcl));
}

/** @param steps the znodes whose ACL the import sets */
function requireAcls(steps: readonly ImportStep[]): void {
  const marked = steps.filter(({ node }) => node.protected && node.acl === undefined);
  if (marked.length > 0) {
    throw new UsageError(
      `the export has protected znodes without their ACLs: ${listPaths(marked)}; export with --acl, or import with the option ${aclOption()} (open publishes the data); nothing was written`,
    );
  }
  const hidden = steps.filter(({ node }) => hasHiddenHash(node.acl));
  if (hidden.length > 0) {
    throw new UsageError(
      `the export has hidden password hashes, which would lock the users out of ${listPaths(hidden)}; export with the admin permission, or import with ${aclOption()}; nothing was written`,
    );
  }
}

function differs(stored: readonly Acl[], exported: readonly string[]): boolean {
  const wanted = parseStoredAcl(exported).map(aclText);
  // The server replaces `auth` with the writer's identities, so only the access of `world` can be compared then.
  const scheme = wanted.some((entry) => entry.startsWith("auth:")) ? "world:" : "";
  const acls = [explicitAcl(stored).map(aclText), wanted].map((acl) => acl.filter((entry) => entry.startsWith(scheme)));
  const isHidden = acls.some(hasHiddenHash);
  const comparable = (entry: string): string => (isHidden ? entry.replace(/^(digest:[^:]*):[^:]*/, "$1") : entry);
  const [actual, expected] = acls.map((acl) => [...new Set(acl.map(comparable))].toSorted().join());
  return actual !== expected;
}
