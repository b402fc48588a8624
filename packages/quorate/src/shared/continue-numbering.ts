import type { Client } from "@quorate/core";
import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { codeOf } from "./exit-status.ts";
import { safeLine } from "./safe-text.ts";

interface Options {
  readonly dryRun?: true | undefined;
  readonly signal: AbortSignal;
  readonly warn: (message: string) => void;
}

/** ZooKeeper cannot set a sequence counter, only count creates. Each step costs one create and one delete. */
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
export async function continueNumbering(client: Client, created: readonly string[], options: Options): Promise<void> {
  const { dryRun, signal, warn } = options;
  const contender = created.find((path) => contenderName.test(nodeName(path)));
  if (contender !== undefined) {
    warn(
      `${safeLine(contender)} was ephemeral and is persistent now: delete such znodes, or they hold their locks forever`,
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

/** For each parent of znodes that look sequential, the number after the highest. */
function nextSequenceNumbers(paths: readonly string[]): Map<string, number> {
  const next = new Map<string, number>();
  for (const path of paths) {
    const number = Number(/\d{10}$/.exec(path)?.[0]);
    const parent = parentPath(path);
    // A longer number, such as a timestamp, is unlikely to be a prefix and a sequence number.
    const isSequential = /\d{11}$/.test(path) ? number < maxSteps : number < 2 ** 31;
    // A history numbers its entries itself.
    if (!isSequential || isHistory(parent)) continue;
    next.set(parent, Math.max(number + 1, next.get(parent) ?? 0));
  }
  return next;
}

async function advanceCounter(client: Client, parent: string, next: number, signal: AbortSignal): Promise<boolean> {
  const stat = await client.exists(parent, { signal });
  if (stat === undefined) return true;
  // The counter counts creates, and `cversion` counts deletes too.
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

/** The data is imported all the same if an ACL, a quota or another writer prevents this. */
function falseIfRejected(error: unknown): false {
  if (["NO_AUTH", "BAD_VERSION", "NODE_EXISTS", "QUOTA_EXCEEDED"].includes(codeOf(error) ?? "")) return false;
  throw error;
}
