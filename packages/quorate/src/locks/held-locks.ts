import type { TreeCache } from "@quorate/core";
import { nodeName, pause } from "@quorate/core/internal";
import { isContender, type LockState, locksAt } from "@quorate/inspector/parts";
import { contenderOf, type LockContender } from "@quorate/lock";

/** A lock with all its holders and waiting contenders, in their order. */
export interface HeldLock extends Pick<LockState, "path" | "kind"> {
  readonly holders: readonly LockContender[];
  readonly queue: readonly LockContender[];
}

const pauseMs = 100;

/**
 * All locks with holders or waiting contenders, by path: first as they are now, then after each change. Changes within a tenth of a second
 * come together, such as the steps in which a semaphore gives a permit.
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
      return znode === undefined ? [] : [contenderOf(path, znode.unreadable === true ? "unreadable" : znode)];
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
