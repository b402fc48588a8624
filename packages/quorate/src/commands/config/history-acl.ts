import { type Acl, BadVersionError, Permission, type Stat } from "@quorate/core";
import { catchNoAuth, historyPathOf, joinPath } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import { aclText } from "../../cli/acl-text.ts";
import { awaitWrite, type Connected, withProgress } from "../../cli/command.ts";
import { publicAccess } from "../../cli/public-access.ts";
import { safeLine } from "../../cli/safe-text.ts";

/**
 * Replaces a znode's ACL. A configuration's history has copies of its text, so the history and its entries get the ACL
 * first. An entry never becomes public, because it may have a secret that the current text lacks. A transaction cannot
 * set ACLs, so the permissions are checked before the first change.
 */
export async function setAclWithHistory(
  run: Connected,
  path: string,
  acl: readonly Acl[],
  version: number | undefined,
): Promise<Stat> {
  const { client, out, signal } = run;
  const aclOf = (at: string): readonly Acl[] => (at !== path && at === historyPathOf(path) ? aclOfHistory(acl) : acl);
  const setAcl = (at: string, options: { version?: number } = {}): Promise<Stat> =>
    awaitWrite(client.setAcl(at, aclOf(at), { signal, ...options }), `whether the ACL of ${at} was replaced`);
  const setOwn = (): Promise<Stat> => setAcl(path, version === undefined ? {} : { version });
  if (path === "/") return setOwn();
  const history = historyPathOf(path);
  // A lagging server may not have the history or its latest entries.
  await client.sync(path, { signal, quorum: true });
  if ((await catchNoAuth(client.exists(history, { signal }))) === undefined) return setOwn();
  const { stat } = await client.getAcl(path, { signal });
  // The server rejects this write, so the history must keep its ACL too.
  if (version !== undefined && version !== -1 && version !== stat.aversion) return setOwn();

  const known = new Set<string>();
  const newEntries = async (): Promise<string[]> => {
    const names = (await ignoreNoNode(client.children(history, { signal }))) ?? [];
    return names.map((name) => joinPath(history, name)).filter((entry) => !known.has(entry));
  };
  let changed = 0;
  let kept = 0;
  const needsAcl = async (at: string): Promise<boolean> => {
    const stored = await client.getAcl(at, { signal });
    // The ACL that a znode has already need not allow another change.
    if (stored.acl.map(aclText).join() === aclOf(at).map(aclText).join()) return false;
    if (at !== history && isPublic(acl) && !isPublic(stored.acl)) {
      kept++;
      return false;
    }
    await assertCanSet(run, at, aclOf(at), stored.stat);
    return true;
  };
  const setAll = async (paths: readonly string[]): Promise<void> => {
    const outdated: string[] = [];
    for (const at of paths) {
      known.add(at);
      if (await ignoreNoNode(needsAcl(at))) outdated.push(at);
    }
    for (const at of outdated) if (await ignoreNoNode(setAcl(at))) changed++;
  };

  await assertCanSet(run, path, acl, stat);
  let written: Stat | undefined;
  try {
    const entries = await catchNoAuth(newEntries());
    await setAll(entries === "unreadable" ? [history] : [...entries, history]);
    // Only the new ACL may allow listing the history.
    if (entries === "unreadable") await setAll(await newEntries());
    written = await setOwn();
    // Until now, a writer has copied the old ACL to its entries. The new ACL may forbid listing them.
    const added = await catchNoAuth(newEntries());
    if (added !== "unreadable") await setAll(added);
    if (kept > 0)
      out.warn(`${kept} entries of ${safeLine(history)} stay protected, because earlier versions may have secrets`);
    return written;
  } catch (error) {
    const progress =
      written === undefined
        ? `the ACL was replaced on ${changed} znodes of the history ${history}, which must get it first`
        : `the ACL of ${path} was replaced, but a new entry of its history may have the old one; run the command again`;
    throw withProgress(run, error, progress);
  }
}

const isPublic = (acl: readonly Acl[]): boolean => (publicAccess(acl) & Permission.read) !== 0;

/** A write creates and deletes entries, and an import creates them. A configuration's own ACL needs neither permission. */
function aclOfHistory(acl: readonly Acl[]): Acl[] {
  return acl.map(({ id, perms }) => {
    const canChange = (perms & (Permission.write | Permission.admin)) !== 0;
    return { id, perms: canChange ? perms | Permission.create | Permission.delete : perms };
  });
}

/**
 * Changes nothing: the server checks the ACL and the permission before it rejects the wrong version.
 *
 * @throws NoAuthError, InvalidAclError
 */
async function assertCanSet(
  { client, signal }: Connected,
  path: string,
  acl: readonly Acl[],
  stat: Stat,
): Promise<void> {
  const version = (stat.aversion + 2 ** 30) & 0x7f_ff_ff_ff;
  await client.setAcl(path, acl, { signal, version }).catch((error: unknown) => {
    if (!(error instanceof BadVersionError)) throw error;
  });
}
