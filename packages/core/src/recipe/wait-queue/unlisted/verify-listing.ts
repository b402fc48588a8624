/**
 * Compares a directory's listing with the leader's tree, or with the server's own count. README.md has the rules.
 *
 * @module
 */
import { catchNoAuth, ignoreNoNode, NoAuthError } from "../../../errors/server-errors.ts";
import { coreOf, type Session } from "../../../session/session.ts";
import { joinPath, nodeName } from "../../../znode/path.ts";
import { znodeExists } from "../../session-reads.ts";
import { sortContenders } from "../contender-names.ts";
import type { WaitQueue } from "../wait-queue.ts";
import { askLeader, type LeaderResult } from "./ask-leader.ts";
import { type Count, countBetweenListings, countCommon } from "./count-descendants.ts";

/** A busy directory changes before the leader can respond. After this many attempts, the server counts instead. */
const maxQuestions = 4;
const maxAttempts = 12;
const maxNestedCounts = 4;
/** A directory with more znodes than this besides its contenders is trusted: it is not one that comes and goes. */
const maxOtherZnodes = 128;

/**
 * - `complete`: the server lists every child.
 * - `trusted`: the directory cannot be checked, and counts as complete.
 * - `incomplete`: the server omits a child.
 * - `unknown`: the directory is missing, or its contenders change too fast to tell.
 */
export type ListingState = "complete" | "trusted" | "incomplete" | "unknown";

export async function verifyListing(
  session: Session,
  queue: WaitQueue,
  names: readonly string[],
): Promise<ListingState> {
  const { directory } = queue;
  if (session.chroot.toServer(directory) === "/") return "trusted";
  // Decided before the first request, because a call that gives up deletes its znode during the check.
  let mayCount = isOwn(session, contendersAmong(names, queue)[0]);
  let tree = await readTree(session, queue, names, undefined);
  let mayAsk = true;
  let hasCountedNested = false;
  let haveOthersChanged = false;
  for (let attempt = 0; attempt < maxAttempts && tree !== undefined; attempt++) {
    const { contenders, siblings, others }: Tree = tree;
    let result: LeaderResult = "unavailable";
    if (mayAsk && attempt < maxQuestions)
      result = await askLeader(session, directory, [...contenders, ...siblings, ...others]);
    if (result === "same") return "complete";
    // Below a parent that denies deletes, every client would count every directory after each reconnect.
    if (result === "denied") return "trusted";
    mayAsk = result !== "unavailable";
    // A count delays all writes on its server. So only the oldest contender counts, and not every reader of a fleet.
    mayCount ||= isOwn(session, contenders[0]);
    // A contender that has left might have become the oldest, so its directory stays unchecked.
    if (!mayAsk && !mayCount) return contenders.some((path) => isOwn(session, path)) ? "trusted" : "unknown";

    const counted = mayAsk ? undefined : await ignoreNoNode(countBetweenListings(session, directory));
    const surplus = counted && counted.count - countLasting(counted, queue);
    if (surplus === 0) return "complete";

    const [stat, latest] = await Promise.all([session.exists(directory), ignoreNoNode(session.children(directory))]);
    if (stat === undefined || latest === undefined) return "unknown";
    const next = await readTree(session, queue, await withCompanion(session, queue, latest), stat.pzxid);
    if (next === undefined) return "trusted";
    const areOthersSame: boolean = next.othersZxid === tree.othersZxid && next.others.length === others.length;
    if (surplus !== undefined && surplus <= countCommon(others, next.others) && areOthersSame) return "complete";
    // Otherwise a znode that came and went could explain the result.
    if (result !== "changed" && areOthersSame && next.pzxid === tree.pzxid) return "incomplete";
    if (!areOthersSame && mayCount && !hasCountedNested) {
      hasCountedNested = true;
      if (await nestedExplainCount(session, queue, next.others)) return "complete";
    }
    haveOthersChanged ||= !areOthersSame && attempt >= maxQuestions;
    tree = next;
  }
  // Nested locks can keep a directory changing forever.
  return tree === undefined || haveOthersChanged ? "trusted" : "unknown";
}

/**
 * Whether the listed children and the children of the other znodes add up to the server's count. All of them are read
 * in the round trip of the count, so this also works while nested locks change faster than the leader can respond.
 * False proves nothing.
 */
async function nestedExplainCount(session: Session, queue: WaitQueue, others: readonly string[]): Promise<boolean> {
  const nested = new Set(others);
  for (let attempt = 0; attempt < maxNestedCounts && nested.size <= maxOtherZnodes; attempt++) {
    const counted = await catchNoAuth(ignoreNoNode(countBetweenListings(session, queue.directory, [...nested])));
    if (counted === undefined || counted === "unreadable") return false;
    const { before, count, after, nestedChildren } = counted;
    if (count === countCommon(before, after) + nestedChildren) return true;
    // A nested lock's directory may be new.
    const leaves = new Set(leavesAmong(after, queue));
    for (const path of after.map((name) => joinPath(queue.directory, name))) if (!leaves.has(path)) nested.add(path);
  }
  return false;
}

function isOwn(session: Session, path: string | undefined): boolean {
  return path !== undefined && coreOf(session).ephemerals.mayOwn(session.chroot.toServer(path));
}

/**
 * The children that are not contenders, and their descendants. Each precedes its parent. Undefined if they are too many,
 * or unreadable.
 */
export async function listNested(
  session: Session,
  queue: WaitQueue,
  names: readonly string[],
): Promise<readonly string[] | undefined> {
  return (await readTree(session, queue, names, undefined))?.others;
}

/** The paths below a directory. Each precedes its parent. */
interface Tree {
  readonly contenders: readonly string[];
  /** The ephemeral children that match `siblingPattern`. */
  readonly siblings: readonly string[];
  readonly others: readonly string[];
  /** The directory's last change of children, read before them. */
  readonly pzxid: bigint | undefined;
  /** The last create or delete among `others`. */
  readonly othersZxid: bigint;
}

/** Reads nothing if all children are contenders. Undefined if the other znodes are too many, or unreadable. */
async function readTree(
  session: Session,
  queue: WaitQueue,
  names: readonly string[],
  pzxid: bigint | undefined,
): Promise<Tree | undefined> {
  const contenders = contendersAmong(names, queue);
  const siblings = siblingsAmong(names, queue);
  if (siblings.length > maxOtherZnodes) return undefined;
  const contenderNames = new Set([...contenders, ...siblings].map(nodeName));
  const list = async (path: string): Promise<string[]> =>
    ((await ignoreNoNode(session.children(path))) ?? []).map((name) => joinPath(path, name));
  const others: string[] = [];
  let othersZxid = 0n;
  let level = names.filter((name) => !contenderNames.has(name)).map((name) => joinPath(queue.directory, name));
  try {
    while (level.length > 0) {
      if (others.length + level.length > maxOtherZnodes) return undefined;
      others.unshift(...level);
      const stats = await Promise.all(level.map((path) => session.exists(path)));
      for (const stat of stats) if (stat !== undefined && stat.pzxid > othersZxid) othersZxid = stat.pzxid;
      // A listing that is too large would break the connection.
      if (stats.some((stat) => (stat?.numChildren ?? 0) > maxOtherZnodes)) return undefined;
      level = (await Promise.all(level.filter((_, index) => (stats[index]?.numChildren ?? 0) > 0).map(list))).flat();
    }
  } catch (error) {
    if (error instanceof NoAuthError) return undefined;
    throw error;
  }
  return { contenders, siblings, others, pzxid, othersZxid };
}

/** The contenders that certainly existed at the time of the count. */
function countLasting({ before, after }: Count, queue: WaitQueue): number {
  return countCommon(leavesAmong(before, queue), leavesAmong(after, queue));
}

/** The contenders of all queues in the directory. They are ephemeral, so they have no children to read. */
function leavesAmong(names: readonly string[], queue: WaitQueue): string[] {
  return [...contendersAmong(names, queue), ...siblingsAmong(names, queue)];
}

function siblingsAmong(names: readonly string[], queue: WaitQueue): string[] {
  const { directory, siblingPattern } = queue;
  if (siblingPattern === undefined) return [];
  const contenders = new Set(contendersAmong(names, queue));
  const matching = names.filter((name) => siblingPattern.test(name));
  return matching.map((name) => joinPath(directory, name)).filter((path) => !contenders.has(path));
}

function contendersAmong(names: readonly string[], { directory, marker, others = [] }: WaitQueue): string[] {
  return sortContenders(names, marker, ...others).map(({ name }) => joinPath(directory, name));
}

/** The server finds an unlisted znode by its name. */
async function withCompanion(session: Session, queue: WaitQueue, names: string[]): Promise<string[]> {
  const { directory, companion } = queue;
  if (companion === undefined || names.includes(companion)) return names;
  return (await znodeExists(session, joinPath(directory, companion))) ? [...names, companion] : names;
}
