/**
 * Finds out whether a server's listing omits a child, before a contender concludes from it that it is first.
 * `checked-directories.ts` describes the servers' fault. The check cannot find it in the leader's own tree.
 *
 * @module
 */
import type { Stat } from "@quorate/protocol";
import { onceAborted } from "../../../async/abort.ts";
import { warnOnce } from "../../../diagnostics/warning-limiter.ts";
import { catchNoAuth, ignoreNoNode, NoAuthError } from "../../../errors/server-errors.ts";
import { coreOf, type Session } from "../../../session/session.ts";
import { sessionLocal } from "../../../session/session-local.ts";
import { joinPath, nodeName } from "../../../znode/path.ts";
import { retryInSession } from "../../retry.ts";
import { znodeExists } from "../../session-reads.ts";
import { sortContenders } from "../contender-names.ts";
import { listQueue } from "../shared-listing.ts";
import type { Listing, WaitQueue } from "../wait-queue.ts";
import { type Answer, askLeader } from "./ask-leader.ts";
import { type CheckedDirectories, checkedSoFar } from "./checked-directories.ts";

/** An unlisted znode has no known name to watch, so a contender checks again after this time. */
export const unlistedPollMs = 1_000;
/** A busy directory changes before the leader can answer. After this many attempts, the server counts instead. */
const maxQuestions = 4;
const maxAttempts = 12;
const maxNestedCounts = 4;
/** A directory with more znodes than this beside its contenders is trusted: it is not one that comes and goes. */
const maxOtherZnodes = 128;

/**
 * Checks a listing that is not known to be complete. The calls for one directory share the check. An abort
 * ends only the wait for it, so that a later call has its result.
 *
 * @returns that listing, or a new one after a reconnect. If it is still not complete, an earlier znode may be unlisted.
 * @throws ServerError; the error that ended the session; the signal's reason
 */
export async function checkListing(
  session: Session,
  queue: WaitQueue,
  first: Listing,
  signal: AbortSignal | undefined,
): Promise<Listing> {
  let listing = first;
  while (listing.checked !== undefined && !listing.isComplete(queue)) {
    const { checked, names } = listing;
    const checking = retryInSession(session, () => shareCheck(session, queue, names, checked), signal);
    await new Promise<void>((resolve, reject) => {
      const removeListener = onceAborted(signal, resolve);
      void checking.then(resolve, reject).finally(removeListener);
    });
    signal?.throwIfAborted();
    if (listing.isComplete(queue) || isCurrent(session, checked)) break;
    listing = await listQueue(session, queue.directory, signal);
  }
  return listing;
}

/**
 * The greatest number of children that the server may omit, after `checkListing()` has found that it omits some.
 *
 * @throws ServerError; the error that ended the session
 */
export async function countUnlisted(session: Session, { directory }: WaitQueue): Promise<number> {
  const { count, before, after } = await retryInSession(session, () => countBetweenListings(session, directory));
  const unlisted = count - countCommon(before, after);
  // A server that has restarted from its own snapshot no longer has the znodes that it did not list.
  return unlisted > 0 ? unlisted : Number.POSITIVE_INFINITY;
}

function isCurrent(session: Session, checked: CheckedDirectories): boolean {
  return coreOf(session).hasConnection && checkedSoFar(session) === checked;
}

async function shareCheck(
  session: Session,
  queue: WaitQueue,
  names: readonly string[],
  checked: CheckedDirectories,
): Promise<void> {
  const { directory } = queue;
  if (!isCurrent(session, checked)) return;
  const run = async (): Promise<void> => {
    checked.checkCount++;
    const isComplete = await listsAll(session, queue, names);
    // After a reconnect, the result may describe another server.
    if (checkedSoFar(session) !== checked) return;
    if (isComplete === true) checked.add(directory);
    else if (isComplete === false) warnOfServer(session, directory);
  };
  let check = checked.checks.get(directory);
  if (check === undefined)
    checked.checks.set(directory, (check = run().finally(() => checked.checks.delete(directory))));
  await check;
}

/**
 * Also true for a directory that is trusted because it cannot be checked.
 *
 * @returns undefined if the directory is missing, or its contenders change too fast to tell
 */
async function listsAll(session: Session, queue: WaitQueue, names: readonly string[]): Promise<boolean | undefined> {
  const { directory } = queue;
  if (session.chroot.toServer(directory) === "/") return true;
  // Decided before the first request, because a call that gives up deletes its znode during the check.
  let mayCount = isOwn(session, contendersAmong(names, queue)[0]);
  let tree = await readTree(session, queue, names, undefined);
  let mayAsk = true;
  let hasCountedNested = false;
  let haveOthersChanged = false;
  for (let attempt = 0; attempt < maxAttempts && tree !== undefined; attempt++) {
    const { contenders, others }: Tree = tree;
    let answer: Answer = "refused";
    if (mayAsk && attempt < maxQuestions) answer = await askLeader(session, directory, [...contenders, ...others]);
    // Below a parent that denies deletes, every client would count every directory after each reconnect.
    if (answer === "same" || answer === "denied") return true;
    mayAsk = answer !== "refused";
    // A count delays all writes on its server. So only the oldest contender counts, and not every reader of a fleet.
    mayCount ||= isOwn(session, contenders[0]);
    // A contender that has left might have become the oldest, so its directory stays unchecked.
    if (!mayAsk && !mayCount) return contenders.some((path) => isOwn(session, path)) ? true : undefined;

    const counted = mayAsk ? undefined : await ignoreNoNode(countBetweenListings(session, directory));
    const surplus = counted && counted.count - countLasting(counted, queue);
    if (surplus === 0) return true;

    const [stat, latest] = await Promise.all([session.exists(directory), ignoreNoNode(session.children(directory))]);
    if (stat === undefined || latest === undefined) return undefined;
    const next = await readTree(session, queue, await withCompanion(session, queue, latest), stat.pzxid);
    if (next === undefined) return true;
    const areOthersSame: boolean = next.othersZxid === tree.othersZxid && next.others.length === others.length;
    if (surplus !== undefined && surplus <= countCommon(others, next.others) && areOthersSame) return true;
    // Otherwise a znode that came and went could explain the result.
    if (answer !== "changed" && areOthersSame && next.pzxid === tree.pzxid) return false;
    if (!areOthersSame && mayCount && !hasCountedNested) {
      hasCountedNested = true;
      if (await nestedExplainCount(session, queue, next.others)) return true;
    }
    haveOthersChanged ||= !areOthersSame && attempt >= maxQuestions;
    tree = next;
  }
  // Nested locks can keep a directory changing forever.
  return tree === undefined || haveOthersChanged ? true : undefined;
}

/**
 * Whether the listed children and the children of the other znodes add up to the server's count. All of them are read
 * in the round trip of the count, so this also works while nested locks change faster than the leader can answer.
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
    const contenders = new Set(contendersAmong(after, queue));
    for (const path of after.map((name) => joinPath(queue.directory, name)))
      if (!contenders.has(path)) nested.add(path);
  }
  return false;
}

function isOwn(session: Session, path: string | undefined): boolean {
  return path !== undefined && coreOf(session).ephemerals.mayOwn(session.chroot.toServer(path));
}

/** The paths below a directory. Each precedes its parent. */
interface Tree {
  readonly contenders: readonly string[];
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
  const contenderNames = new Set(contenders.map(nodeName));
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
  return { contenders, others, pzxid, othersZxid };
}

/** The contenders that certainly existed at the time of the count. */
function countLasting({ before, after }: Count, queue: WaitQueue): number {
  return countCommon(contendersAmong(before, queue), contendersAmong(after, queue));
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

/** The number of a directory's descendants, and its children just before and after. */
interface Count {
  readonly before: readonly string[];
  readonly count: number;
  readonly after: readonly string[];
  /** The number of children of those `nested` znodes whose children did not change during the count. */
  readonly nestedChildren: number;
}

const lastCountOf = sessionLocal((): { done?: Promise<unknown> } => ({}));

/**
 * The server's count includes unlisted znodes, because it searches the paths of its whole tree. That takes long in a
 * large tree, so a session sends one count at a time, and its other requests go in between.
 */
function countBetweenListings(session: Session, directory: string, nested: readonly string[] = []): Promise<Count> {
  const last = lastCountOf(session);
  const counting = Promise.resolve(last.done).then(async () => {
    const list = (): Promise<string[]> => session.children(directory);
    const readStats = (): Promise<(Stat | undefined)[]> => Promise.all(nested.map((path) => session.exists(path)));
    const [before, statsBefore, count, statsAfter, after] = await Promise.all([
      list(),
      readStats(),
      session.countDescendants(directory),
      readStats(),
      list(),
    ]);
    const unchanged = statsBefore.filter((stat, index) => stat?.pzxid === statsAfter[index]?.pzxid);
    return { before, count, after, nestedChildren: unchanged.reduce((sum, stat) => sum + (stat?.numChildren ?? 0), 0) };
  });
  last.done = counting.then(
    () => {},
    () => {},
  );
  return counting;
}

function countCommon(a: readonly string[], b: readonly string[]): number {
  const inA = new Set(a);
  return b.filter((item) => inA.has(item)).length;
}

function warnOfServer(session: Session, directory: string): void {
  const { logger, info } = coreOf(session);
  const server = `${info?.server.host}:${info?.server.port}`;
  const fault = `the server ${server} does not list a child of ${directory}, so contenders wait until that child is deleted`;
  const remedy = "to repair the server, stop it, move its version-2 directories away, and start it";
  warnOnce(logger, `unlisted on ${server}`, `${fault}; ${remedy}`);
}
