import type { TreeCache } from "@quorate/core";
import { hex, nodeName, parentPath, pause } from "@quorate/core/internal";
import { isContender, type LockState, locksAt } from "@quorate/inspector/parts";
import { contenderOf, type LockContender } from "@quorate/lock";
import { columns, type Output } from "../../cli/output.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { formatDuration, isoTime, wallClockMs } from "../../cli/time.ts";

/** A lock with its holders and waiters, in queue order. */
export interface HeldLock extends Pick<LockState, "path" | "kind"> {
  readonly holders: readonly LockContender[];
  readonly queue: readonly LockContender[];
}

const pauseMs = 100;

/**
 * Yields all locks that have holders or waiters, sorted by path: first the current state, then after each change.
 * Changes within 100 ms are coalesced, such as the steps of acquiring a semaphore permit.
 */
export async function* heldLocks(
  cache: TreeCache,
  isWanted: (lock: HeldLock) => boolean,
  signal: AbortSignal,
): AsyncGenerator<readonly HeldLock[], undefined> {
  const changes = cache.changes({ signal });
  for (let seen = -1; ; ) {
    if (cache.revision !== seen) {
      seen = cache.revision;
      yield locksIn(cache).filter(isWanted);
    }
    if ((await changes.next()).done === true) return undefined;
    if (cache.revision !== seen) await pause(pauseMs, signal);
  }
}

/** Paths whose children the client may not list. Locks below them are unknown. */
export function hiddenIn(cache: TreeCache): readonly string[] {
  return cache.unreadable.filter((path) => !isContender(nodeName(path))).sort();
}

function locksIn(cache: TreeCache): HeldLock[] {
  const contendersAt = (paths: readonly string[]): LockContender[] =>
    paths.flatMap((path) => {
      const znode = cache.get(path);
      if (znode === undefined) return [];
      return [contenderOf(path, znode.unreadable === true ? "unreadable" : znode, cache.get(parentPath(path)))];
    });
  return [...cache.entries()]
    .flatMap(([path]) => locksAt(path, (at) => cache.children(at)))
    .map(({ path, kind, holders, waiting }) => ({
      path,
      kind,
      holders: contendersAt(holders),
      queue: contendersAt(waiting),
    }))
    .sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0));
}

const lockHead = ["LOCK", "KIND", "HOLDER", "FOR", "WAITING"];
const contenderHead = ["STATE", "ID", "HOST", "FOR", "FENCING TOKEN", "SESSION"];

/** Formats every contender of the lock at `path`, followed by one row for each lock below it. */
export async function formatLocks(
  path: string,
  locks: readonly HeldLock[],
  { bold }: Pick<Output["colors"], "bold">,
): Promise<string> {
  if (locks.length === 0) return `no holders or waiters at or below ${safeLine(path)}`;
  const own = locks.find((lock) => lock.path === path);
  const others = locks.filter((lock) => lock !== own);
  const tables = [
    ...(own === undefined ? [] : [[contenderHead, ...contenderRows(own)]]),
    ...(others.length === 0 ? [] : [[lockHead, ...others.map(lockRow)]]),
  ].map(([head = [], ...rows]) => columns([head.map((cell) => bold(cell)), ...rows]));
  return (await Promise.all(tables)).join("\n\n");
}

/** Describes a lock in one line. */
export function lockLine({ path, holders, queue }: HeldLock): string {
  if (holders.length + queue.length === 0) return `${safeLine(path)}  free`;
  const waiting = queue.length === 0 ? "" : `, waiting: ${namesOf(queue)}`;
  return `${safeLine(path)}  held by ${namesOf(holders)}${waiting}`;
}

export function lockJson({ path, kind, holders, queue }: HeldLock): object {
  return { path, kind, holders: holders.map(contenderJson), queue: queue.map(contenderJson) };
}

function lockRow({ path, kind, holders, queue }: HeldLock): readonly string[] {
  const [oldest] = holders;
  return [safeLine(path), kind, namesOf(holders), oldest ? ageOf(oldest) : "", String(queue.length)];
}

function contenderRows({ holders, queue }: HeldLock): readonly (readonly string[])[] {
  return [
    ...holders.map((contender) => contenderRow(contender.revoked ? "holds, asked to release" : "holds", contender)),
    ...queue.map((contender, index) => contenderRow(`waits, ${index + 1}`, contender)),
  ];
}

function contenderRow(state: string, contender: LockContender): readonly string[] {
  const { host, fencingToken, sessionId, unreadable } = contender;
  const numbers = unreadable === true ? ["", ""] : [fencingToken.toString(), hex(sessionId)];
  return [state, nameOf(contender), safeLine(host ?? ""), ageOf(contender), ...numbers];
}

export function contenderJson(contender: LockContender): object {
  const { path, id, host, sessionId, fencingToken, since, unreadable, revoked } = contender;
  if (unreadable === true) return { path, unreadable };
  return { id, host, since: isoTime(since), fencingToken, session: hex(sessionId), path, revoked };
}

/** The name of the first contender, and the number of the others. */
export function namesOf([first, ...others]: readonly LockContender[]): string {
  if (first === undefined) return "no one";
  return `${nameOf(first)}${others.length === 0 ? "" : ` and ${others.length} more`}`;
}

function nameOf({ id, host, sessionId, unreadable }: LockContender): string {
  return unreadable === true ? "(no read permission)" : safeLine(id ?? host ?? `session ${hex(sessionId)}`);
}

function ageOf({ since, unreadable }: LockContender): string {
  return unreadable === true ? "" : formatDuration(Math.max(0, wallClockMs() - since));
}
