/**
 * The server checks a create against the parent's ACL, so a directory's final ACL can keep an import from filling it.
 * Such a znode gets a temporary ACL first.
 *
 * @module
 */

import { type Acl, type Client, creatorAcl, InvalidAclError, NoNodeError, Permission } from "@quorate/core";
import { catchNoAuth, historyPathOf, parentPath } from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import { aclText } from "./acl-text.ts";
import { CommandError, ExitStatus } from "./exit-status.ts";
import { type AclOptions, aclToCreate } from "./import-acls.ts";
import { temporaryMark } from "./import-mark.ts";
import type { Advance, NumberOptions } from "./import-numbers.ts";
import type { ImportStep } from "./import-plan.ts";
import { assertNotExposed, isProtected } from "./open-znodes.ts";
import { grantsAnyone, PermissionProbe } from "./permission-probe.ts";
import { safeLine } from "./safe-text.ts";
import { inBatches } from "./subtree.ts";

const { read, write, create, delete: remove, admin } = Permission;

export interface AccessPlan {
  /** The missing znodes that are not in the export, with parents before children. */
  readonly parents: readonly string[];
  readonly temporaryAcls: ReadonlyMap<string, readonly Acl[]>;
}

/** The permissions that an import uses on one znode. */
interface Need {
  /** For its creates and updates. */
  data: number;
  /** For the numbers that it must restore. */
  numbers: number;
  /** For all of these, and for the numbers that may restart. */
  all: number;
}

/**
 * Checks that the client has the permissions for an import. Writes nothing.
 *
 * @throws CommandError if it does not; InvalidArgumentError if a new znode would be open below a protected one
 */
export async function planAccess(
  client: Client,
  steps: readonly ImportStep[],
  advances: readonly Advance[],
  options: AclOptions & NumberOptions,
): Promise<AccessPlan> {
  const { signal, clientAcl } = options;
  const parents = await missingParents(client, steps, signal);
  const created = steps.filter(({ action }) => action === "created");
  const newAcls = new Map([
    ...parents.map((path) => [path, clientAcl] as const),
    ...created.map(({ path, node }) => [path, aclToCreate(node, options)] as const),
  ]);
  const needs = needsOf(steps, [...newAcls.keys()], advances, options);
  const probe = new PermissionProbe(client, signal);
  const existing = [...needs].filter(([path]) => !newAcls.has(path));
  await inBatches(existing, async ([path, need]) => {
    const stored = await ignoreNoNode(catchNoAuth(client.getAcl(path, { signal })));
    if (stored === undefined || (stored !== "unreadable" && grantsAnyone(stored.acl, need.all))) return;
    await requireAccess(path, need, (perms) => probe.isAllowed(path, perms), "use an identity that has it");
  });

  const tops = [...newAcls].filter(([path]) => path === "/" || !newAcls.has(parentPath(path)));
  for (const [path, acl] of tops) if (acl === undefined) await assertNotExposed(client, path);
  const grants = grantsOf(probe, tops[0]?.[0] ?? "/");
  const temporaryAcls = new Map<string, readonly Acl[]>();
  const protectedAcls = [...newAcls].flatMap(([path, acl]) => (acl && isProtected(acl) ? [{ path, acl }] : []));
  await inBatches(protectedAcls, async ({ path, acl }) => {
    const need = needs.get(path) ?? { data: 0, numbers: 0, all: 0 };
    // Also for a leaf, because the server may not know the ACL's scheme.
    await grants(acl, create);
    if (await grants(acl, need.all)) return;
    const temporary = parents.includes(path) ? undefined : await temporaryAcl(acl, need.all, grants);
    if (temporary !== undefined) temporaryAcls.set(path, temporary);
    else {
      const remedy = parents.includes(path) ? "create that znode first" : "import with credentials, as in --auth-file";
      await requireAccess(path, need, (perms) => grants(acl, perms), `its new ACL would not grant it, so ${remedy}`);
    }
  });
  // A repeated import accepts an unreadable znode only if it finds a temporary ACL, such as that of the parent.
  const unmarked = protectedAcls.filter(
    ({ path }) => !parents.includes(path) && !temporaryAcls.has(path) && !temporaryAcls.has(parentPath(path)),
  );
  await inBatches(unmarked, async ({ path, acl }) => {
    const temporary = (await grants(acl, read)) ? undefined : await temporaryAcl(acl, read, grants);
    if (temporary !== undefined) temporaryAcls.set(path, temporary);
  });
  return { parents, temporaryAcls };
}

async function missingParents(client: Client, steps: readonly ImportStep[], signal: AbortSignal): Promise<string[]> {
  const checked = new Set(steps.map(({ path }) => path));
  const missing: string[] = [];
  for (const { path } of steps.filter(({ action }) => action === "created")) {
    for (let at = parentPath(path); !checked.has(at); at = parentPath(at)) {
      checked.add(at);
      if ((await catchNoAuth(client.exists(at, { signal }))) !== undefined) break;
      missing.push(at);
    }
  }
  return missing.sort();
}

function needsOf(
  steps: readonly ImportStep[],
  newPaths: readonly string[],
  advances: readonly Advance[],
  { restartNumbers }: NumberOptions,
): ReadonlyMap<string, Need> {
  const needs = new Map<string, Need>();
  const add = (path: string, kind: keyof Need, perms: number): void => {
    const need = needs.get(path) ?? { data: 0, numbers: 0, all: 0 };
    need[kind] |= perms;
    need.all |= perms;
    needs.set(path, need);
  };
  for (const path of newPaths) if (path !== "/") add(parentPath(path), "data", create);
  for (const { path, hasHistory } of steps.filter(({ action }) => action === "updated")) {
    add(path, "data", write);
    if (hasHistory === true) add(historyPathOf(path), "data", write | create);
  }
  for (const { kind, path, isOptional } of advances) {
    const purpose = isOptional === true || restartNumbers === true ? "all" : "numbers";
    add(path, purpose, read | (kind === "sequence counter" ? create | remove : write));
    if (kind === "configuration version") add(historyPathOf(path), "all", read | write);
  }
  return needs;
}

async function requireAccess(
  path: string,
  { data, numbers }: Need,
  isAllowed: (perms: number) => Promise<boolean>,
  remedy: string,
): Promise<void> {
  const denied = (action: string, advice: string): CommandError =>
    new CommandError(`no permission to ${action} ${safeLine(path)}; ${advice}; nothing was written`, ExitStatus.denied);
  if ((data & create) !== 0 && !(await isAllowed(create))) throw denied("create znodes in", remedy);
  if ((data & write) !== 0 && !(await isAllowed(write))) throw denied("write", remedy);
  if (numbers !== 0 && !(await isAllowed(numbers)))
    throw denied("restore the counter or version of", `${remedy}, or pass --restart-numbers`);
}

type Grants = (acl: readonly Acl[], perms: number) => Promise<boolean>;

/** Returns a function that tells whether an ACL gives the client all of some permissions, and asks the server once. */
function grantsOf(probe: PermissionProbe, newPath: string): Grants {
  const answers = new Map<string, Promise<boolean>>();
  const ask = (acl: readonly Acl[], permission: number): Promise<boolean> =>
    probe.wouldGrant(newPath, acl, permission).catch((error: unknown) => {
      if (!(error instanceof NoNodeError && newPath === "/")) throw error;
      // The client cannot address the znodes above its chroot, so they would get the ACL of the root.
      const message =
        "the parent of the chroot does not exist; create it first, to import protected znodes; nothing was written";
      throw new CommandError(message, ExitStatus.noNode);
    });
  return async (acl, perms) => {
    for (const permission of [read, write, create, remove, admin].filter((one) => (perms & one) !== 0)) {
      const key = JSON.stringify([permission, acl.map(aclText)]);
      const answer = answers.get(key) ?? ask(acl, permission);
      answers.set(key, answer);
      if (!(await answer)) return false;
    }
    return true;
  };
}

/** Adds permissions only for the client's own identities, or else for those that could grant them to themselves. */
async function temporaryAcl(acl: readonly Acl[], perms: number, grants: Grants): Promise<Acl[] | undefined> {
  const hasCredentials = await grants(creatorAcl, admin).catch((error: unknown) => {
    if (error instanceof InvalidAclError) return false;
    throw error;
  });
  if (hasCredentials) return [...acl, ...creatorAcl, temporaryMark];
  if (!(await grants(acl, admin | (perms & read)))) return undefined;
  const widen = (entry: Acl): Acl => ({ ...entry, perms: entry.perms | (perms & ~read) });
  return [...acl.map((entry) => ((entry.perms & admin) === 0 ? entry : widen(entry))), temporaryMark];
}
