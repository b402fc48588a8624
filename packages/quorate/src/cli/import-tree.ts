import { type Client, NodeExistsError } from "@quorate/core";
import { joinPath, nodeName, parentPath, validatePath } from "@quorate/core/internal";
import { parseAclEntry } from "./acl-text.ts";
import { CommandError, codeOf, ExitStatus } from "./exit-status.ts";
import { dataOf, type ExportedNode, type ExportedTree } from "./export-format.ts";
import { safeLine } from "./safe-text.ts";
import { childPath, inBatches } from "./subtree.ts";

export type ImportAction = "created" | "updated" | "unchanged" | "skipped";

export interface ImportOptions {
  /** Default: the path from which the tree was exported. */
  readonly root?: string | undefined;
  /** Overwrite znodes whose data differs. Such znodes are left alone with `skip`, and are an error otherwise. */
  readonly overwrite?: true | undefined;
  readonly skip?: true | undefined;
  readonly dryRun?: true | undefined;
  readonly signal: AbortSignal;
  /** Called for each way in which the imported tree behaves differently from the original. */
  readonly warn: (message: string) => void;
}

/**
 * Creates and updates znodes to match an export.
 *
 * @returns the action taken, or planned in a dry run, for each znode
 * @throws InvalidArgumentError on an invalid path, before anything is written; CommandError if a znode has different
 *   data
 */
export async function importNodes(
  client: Client,
  { root: exportedFrom, nodes }: ExportedTree,
  options: ImportOptions,
): Promise<readonly { readonly done: ImportAction; readonly path: string }[]> {
  const { root = exportedFrom } = options;
  const pathOf = (node: ExportedNode): string => (node.path === "" ? root : childPath(root, node.path));
  for (const node of nodes) validatePath(pathOf(node));
  const changes: { readonly done: ImportAction; readonly path: string }[] = [];
  const put = async (node: ExportedNode): Promise<void> => {
    const path = pathOf(node);
    changes.push({ done: path === "/" ? "unchanged" : await importNode(client, path, node, options), path });
  };
  for (const level of levelsOf(nodes)) await inBatches(level, put);
  const created = changes.filter(({ done }) => done === "created").map(({ path }) => path);
  await continueNumbering(client, created, options);
  return changes;
}

/** Groups znodes by depth. Znodes of the same depth are independent and can be written concurrently. */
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

async function importNode(
  client: Client,
  path: string,
  node: ExportedNode,
  { overwrite, skip, dryRun, signal }: ImportOptions,
): Promise<ImportAction> {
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
    throw new CommandError(
      `${safeLine(path)} exists with different data; use --overwrite or --skip`,
      ExitStatus.conflict,
    );
  }
  if (dryRun !== true) await client.set(path, data, { version: stat.version, signal });
  return "updated";
}

function isSame(a: Uint8Array | null, b: Uint8Array | null): boolean {
  return a === null || b === null ? a === b : Buffer.from(a).equals(b);
}

type Options = Pick<ImportOptions, "dryRun" | "signal" | "warn">;

/** ZooKeeper cannot set a sequence counter; it only counts creates. Each step costs one create and one delete. */
const maxSteps = 100_000;
const stepsPerTransaction = 250;
/** The names that Quorate, Curator and kazoo give to ephemeral sequential znodes. */
const contenderName = /^_c_.*\d{10}$|__r?lock__\d{10}$/;

/**
 * Sequence counters and versions restart at 0 in imported znodes. This advances those that other imported data refers to, and warns where it
 * cannot.
 *
 * @param created the paths that the import has created, or would create
 */
async function continueNumbering(client: Client, created: readonly string[], options: Options): Promise<void> {
  const { dryRun, signal, warn } = options;
  const contender = created.find((path) => contenderName.test(nodeName(path)));
  if (contender !== undefined) {
    warn(
      `${safeLine(contender)} was ephemeral and is now persistent; delete such znodes, or they will hold their locks forever`,
    );
  }
  for (const [parent, next] of nextSequenceNumbers(created)) {
    const isContinued =
      dryRun === true ? next <= maxSteps : await advanceCounter(client, parent, next, signal).catch(falseIfRejected);
    if (isContinued) continue;
    warn(
      `the sequence counter of ${safeLine(parent)} restarts below ${next}: new sequential znodes will sort before imported ones, and may fail with NODE_EXISTS`,
    );
  }
  const configs = dryRun === true ? [] : configsWithHistory(created);
  if (configs.length === 0) return;
  const { restoreConfigVersion } = await import("@quorate/config");
  for (const path of configs) {
    if (await restoreConfigVersion(client, path, { signal }).catch(falseIfRejected)) continue;
    warn(`the version of ${safeLine(path)} restarts below the numbers in its history`);
  }
}

/** Maps each parent of sequential-looking znodes to its highest sequence number plus one. */
function nextSequenceNumbers(paths: readonly string[]): Map<string, number> {
  const next = new Map<string, number>();
  for (const path of paths) {
    const number = Number(/\d{10}$/.exec(path)?.[0]);
    const parent = parentPath(path);
    // A longer number, such as a timestamp, is unlikely to be a prefix and a sequence number.
    const isSequential = /\d{11}$/.test(path) ? number < maxSteps : number < 2 ** 31;
    // A config history assigns its own numbers.
    if (!isSequential || isHistory(parent)) continue;
    next.set(parent, Math.max(number + 1, next.get(parent) ?? 0));
  }
  return next;
}

async function advanceCounter(client: Client, parent: string, next: number, signal: AbortSignal): Promise<boolean> {
  const stat = await client.exists(parent, { signal });
  if (stat === undefined) return true;
  // The sequence counter counts creates, but `cversion` also counts deletes.
  const steps = next - ((stat.cversion + stat.numChildren) >>> 0) / 2;
  if (steps > maxSteps) return false;
  const filler = joinPath(parent, ".quorate-import");
  for (let left = steps; left > 0; left -= stepsPerTransaction) {
    const transaction = client.transaction();
    for (let step = 0; step < Math.min(left, stepsPerTransaction); step++)
      transaction.create(filler, null).delete(filler);
    await transaction.commit({ signal });
  }
  return true;
}

function isHistory(path: string): boolean {
  return path !== "/" && nodeName(parentPath(path)) === ".history";
}

function configsWithHistory(paths: readonly string[]): string[] {
  return paths.filter(isHistory).map((head) => joinPath(parentPath(parentPath(head)), nodeName(head)));
}

/** The import still succeeds if an ACL, a quota or a concurrent writer prevents this step. */
function falseIfRejected(error: unknown): false {
  if (["NO_AUTH", "BAD_VERSION", "NODE_EXISTS", "QUOTA_EXCEEDED"].includes(codeOf(error) ?? "")) return false;
  throw error;
}
