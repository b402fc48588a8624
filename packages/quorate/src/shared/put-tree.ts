import { type Client, NodeExistsError } from "@quorate/core";
import { validatePath } from "@quorate/core/internal";
import { parseAclEntry } from "./acl-text.ts";
import { continueNumbering } from "./continue-numbering.ts";
import { CommandError, ExitStatus } from "./exit-status.ts";
import { dataOf, type ExportedNode, type ExportedTree } from "./exported-tree.ts";
import { safeLine } from "./safe-text.ts";
import { childPath, inBatches } from "./subtree.ts";

export type Done = "created" | "updated" | "unchanged" | "skipped";

export interface PutOptions {
  /** Default: the path from which the tree was exported. */
  readonly root?: string | undefined;
  /** Overwrites znodes whose data differ. Otherwise they stay as they are (`skip`), or are an error. */
  readonly overwrite?: true | undefined;
  readonly skip?: true | undefined;
  readonly dryRun?: true | undefined;
  readonly signal: AbortSignal;
  /** Receives each difference from the original tree that the user has to know about. */
  readonly warn: (message: string) => void;
}

/**
 * Creates and updates znodes to match an export.
 *
 * @returns the changes, made or planned, znode by znode
 * @throws InvalidArgumentError on an invalid path, before anything is written; CommandError on a znode with other data
 */
export async function putTree(
  client: Client,
  { root: exportedFrom, nodes }: ExportedTree,
  options: PutOptions,
): Promise<readonly { readonly done: Done; readonly path: string }[]> {
  const { root = exportedFrom } = options;
  const pathOf = (node: ExportedNode): string => (node.path === "" ? root : childPath(root, node.path));
  for (const node of nodes) validatePath(pathOf(node));
  const changes: { readonly done: Done; readonly path: string }[] = [];
  const put = async (node: ExportedNode): Promise<void> => {
    const path = pathOf(node);
    changes.push({ done: path === "/" ? "unchanged" : await written(client, path, node, options), path });
  };
  for (const level of levelsOf(nodes)) await inBatches(level, put);
  const created = changes.filter(({ done }) => done === "created").map(({ path }) => path);
  await continueNumbering(client, created, options);
  return changes;
}

/** Znodes of one depth do not depend on each other, only on those above them. */
function levelsOf(nodes: readonly ExportedNode[]): ExportedNode[][] {
  const levels = new Map<number, ExportedNode[]>();
  for (const node of nodes) {
    const depth = node.path === "" ? 0 : node.path.split("/").length;
    const level = levels.get(depth);
    if (level === undefined) levels.set(depth, [node]);
    else level.push(node);
  }
  return [...levels].sort(([a], [b]) => a - b).map(([, level]) => level);
}

async function written(
  client: Client,
  path: string,
  node: ExportedNode,
  { overwrite, skip, dryRun, signal }: PutOptions,
): Promise<Done> {
  const data = dataOf(node);
  const before = await client.exists(path, { signal });
  if (before === undefined) {
    if (dryRun === true) return "created";
    const acl = node.acl === undefined ? {} : { acl: node.acl.map(parseAclEntry) };
    try {
      await client.create(path, data, { signal, parents: true, ...acl });
      return "created";
    } catch (error) {
      if (!(error instanceof NodeExistsError)) throw error;
    }
  }
  const { data: current, stat } = await client.get(path, { signal });
  if (isSame(current, data)) return "unchanged";
  if (skip === true) return "skipped";
  if (overwrite !== true) {
    throw new CommandError(`${safeLine(path)} has other data: --overwrite or --skip`, ExitStatus.conflict);
  }
  if (dryRun !== true) await client.set(path, data, { version: stat.version, signal });
  return "updated";
}

function isSame(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.from(a).equals(b);
}
