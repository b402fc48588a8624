import type { Client, Stat, Znode } from "@quorate/core";
import {
  assertKeepsValue,
  catchNoAuth,
  historyName,
  historyPathOf,
  joinPath,
  nodeName,
  parentPath,
  validatePath,
} from "@quorate/core/internal";
import { ignoreNoNode } from "@quorate/core/recipe";
import { CommandError, ExitStatus, UsageError } from "./exit-status.ts";
import { dataOf, type ExportedNode, type ExportedTree, maxZnodeBytes, sizeProblem } from "./export-format.ts";
import { hasTemporaryAcl } from "./import-mark.ts";
import { safeLine } from "./safe-text.ts";
import { inBatches } from "./subtree.ts";

export type ImportAction = "created" | "updated" | "unchanged" | "skipped";

export interface PlanOptions {
  /** Default: the path from which the tree was exported. */
  readonly root?: string | undefined;
  /** Overwrite znodes whose data differs. Such znodes are left alone with `skip`, and are an error otherwise. */
  readonly overwrite?: true | undefined;
  readonly skip?: true | undefined;
  readonly signal: AbortSignal;
}

/** The action for one znode of an export. */
export interface ImportStep {
  readonly path: string;
  readonly node: ExportedNode;
  /** The znode as it was checked; undefined if it is missing or unreadable. */
  readonly stat: Stat | undefined;
  action: ImportAction;
  readonly isUnreadable?: true;
  /** Whether the update goes through a configuration's history. */
  hasHistory?: boolean;
}

/**
 * Compares an export with the tree, and writes nothing.
 *
 * @throws InvalidArgumentError on an invalid path, or a value for a recipe's directory; UsageError if a znode is too large; CommandError on a conflict or an unreadable znode; the errors of any read
 */
export async function planImport(client: Client, tree: ExportedTree, options: PlanOptions): Promise<ImportStep[]> {
  const { root = tree.root, overwrite, skip, signal } = options;
  const pathOf = (node: ExportedNode): string => (node.path === "" ? root : joinPath(root, node.path));
  for (const node of tree.nodes) validatePath(pathOf(node));
  await client.sync(root, { signal, quorum: true });
  const steps = await inBatches(tree.nodes, async (node): Promise<ImportStep> => {
    const path = pathOf(node);
    const stored = await ignoreNoNode(catchNoAuth(client.get(path, { signal })));
    if (stored === "unreadable") return { path, node, stat: undefined, action: "skipped", isUnreadable: true };
    if (stored === undefined) return { path, node, stat: undefined, action: "created" };
    // Servers and tools differ in whether they create an empty root with null.
    const isEmptyRoot = path === "/" && !stored.data?.length && !node.data;
    const action = isEmptyRoot || hasDataOf(stored, node) ? "unchanged" : skip === true ? "skipped" : "updated";
    return { path, node, stat: stored.stat, action };
  });
  await planUnreadable(client, steps, options);
  const byPath = new Map(steps.map((step) => [step.path, step]));
  skipStoredHistories(steps, byPath);

  for (const { path, node, action } of steps.filter((step) => step.action === "created" || step.action === "updated")) {
    const problem = sizeProblem(client, path, node, action === "updated");
    if (problem !== undefined) throw new UsageError(`${problem}; nothing was written`);
    if ((byPath.get(parentPath(path))?.stat?.ephemeralOwner ?? 0n) === 0n) continue;
    throw conflict(`cannot create ${safeLine(path)}, because its parent is ephemeral`);
  }
  const updates = steps.filter(({ action }) => action === "updated");
  if (updates.length > 0 && overwrite !== true) {
    const verb = updates.length === 1 ? "exists" : "exist";
    throw conflict(`${listPaths(updates)} ${verb} with different data; use --overwrite or --skip`);
  }
  const kept = ancestorsOfCreated(steps);
  await inBatches(updates, async (step) => {
    const hasValue = (dataOf(step.node)?.length ?? 0) > 0;
    if (hasValue && !kept.has(step.path)) await assertKeepsValue(client, step.path, step.stat, { signal });
    // The root has no directory for a history.
    if (step.path === "/") return;
    const head = historyPathOf(step.path);
    step.hasHistory = byPath.has(head) || (await client.exists(head, { signal })) !== undefined;
    // One transaction writes the value and its copy in the history.
    if (step.hasHistory && 2 * (dataOf(step.node)?.length ?? 0) > maxZnodeBytes)
      throw new UsageError(
        `${safeLine(step.path)} is too large for a configuration with a history; nothing was written`,
      );
  });
  return steps;
}

/** An unfinished import has completed the znodes that it can no longer read. Otherwise only `skip` accepts them. */
async function planUnreadable(client: Client, steps: readonly ImportStep[], options: PlanOptions): Promise<void> {
  const unreadable = steps.filter(({ isUnreadable }) => isUnreadable);
  if (unreadable.length === 0) return;
  const readable = steps.filter(({ stat }) => stat !== undefined).map(({ path }) => path);
  if (await hasTemporaryAcl(client, readable, options.signal)) for (const step of unreadable) step.action = "unchanged";
  else if (options.skip !== true) {
    throw new CommandError(
      `no permission to read ${listPaths(unreadable)}; use an identity that has it, or --skip; nothing was written`,
      ExitStatus.denied,
    );
  }
}

/** An import creates persistent znodes, which keep these directories from being deleted. */
function ancestorsOfCreated(steps: readonly ImportStep[]): ReadonlySet<string> {
  const ancestors = new Set<string>();
  for (const { path } of steps.filter(({ action }) => action === "created")) {
    for (let at = parentPath(path); !ancestors.has(at); at = parentPath(at)) ancestors.add(at);
  }
  return ancestors;
}

/** An exported history must not replace another history, or become the history of another value. */
function skipStoredHistories(steps: readonly ImportStep[], byPath: ReadonlyMap<string, ImportStep>): void {
  const differs = (step: ImportStep | undefined): boolean => step?.action === "updated" || step?.action === "skipped";
  const isKept = (step: ImportStep): boolean => {
    // Only its data identifies a history at a custom path.
    if (!isHistory(step.path))
      return differs(step) && step.node.data?.startsWith('{"format":1,"versions":[{"entry"') === true;
    return differs(step) || differs(byPath.get(configOf(step.path)));
  };
  const keptHistories = new Set(steps.filter(isKept).map(({ path }) => path));
  for (const step of steps) {
    if (step.action !== "unchanged" && (keptHistories.has(step.path) || keptHistories.has(parentPath(step.path))))
      step.action = "skipped";
  }
}

export function conflict(message: string): CommandError {
  return new CommandError(`${message}; nothing was written`, ExitStatus.conflict);
}

export function hasDataOf({ data }: Znode, node: ExportedNode): boolean {
  const wanted = dataOf(node);
  return data === null || wanted === null ? data === wanted : Buffer.compare(data, wanted) === 0;
}

const maxListed = 20;

export function listPaths(steps: readonly { readonly path: string }[]): string {
  const paths = steps.slice(0, maxListed).map(({ path }) => safeLine(path));
  return paths.join(", ") + (steps.length > maxListed ? ` and ${steps.length - maxListed} more` : "");
}

export function isHistory(path: string): boolean {
  return path !== "/" && nodeName(parentPath(path)) === historyName;
}

export function configOf(head: string): string {
  return joinPath(parentPath(parentPath(head)), nodeName(head));
}
