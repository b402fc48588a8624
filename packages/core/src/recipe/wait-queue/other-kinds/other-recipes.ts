/**
 * Keeps recipes of different kinds from working concurrently at one path. Each recipe creates its znode before it checks
 * for the others, so of two that start together, at least one finds the other.
 *
 * @module
 */

import { warnOnce } from "../../../diagnostics/warning-limiter.ts";
import { InvalidArgumentError } from "../../../errors/client-errors.ts";
import { NoAuthError } from "../../../errors/server-errors.ts";
import { forgetOldest } from "../../../runtime/forget-oldest.ts";
import { coreOf, type Session } from "../../../session/session.ts";
import { sessionLocal } from "../../../session/session-local.ts";
import {
  isIncompatible,
  isProtectedName,
  kindsByMarker,
  type RecipeKind,
  type SubdirectoryKind,
  subdirectoryKinds,
} from "../../../znode/contender-kinds.ts";
import { joinPath } from "../../../znode/path.ts";
import { waitForDeletion } from "../../deletion-watch.ts";
import { contendersOfAnyKind, sortContenders } from "../contender-names.ts";
import { listQueue } from "../shared-listing.ts";
import type { Listing, Position, WaitQueue } from "../wait-queue.ts";

/** A live znode of another kind of recipe. */
interface Rival {
  readonly kind: string;
  readonly znode: string;
}

/** A recipe of the kind `own` has found a rival at its path. */
interface Conflict {
  readonly path: string;
  readonly own: string;
  readonly rival: Rival;
}

/** Applications and their loggers see a plain InvalidArgumentError: the name is the same, and the field is private. */
class PathInUseError extends InvalidArgumentError {
  static override readonly name: string = InvalidArgumentError.name;
  readonly #conflict: Conflict;

  constructor(conflict: Conflict) {
    const { path, own, rival } = conflict;
    const sharing =
      rival.kind === "kazoo lock" && own === "mutex" ? ", or share the lock through extraLockPatterns" : "";
    super(`${path} is in use as a ${rival.kind}; use another path for this ${own}${sharing}`, { path });
    this.#conflict = conflict;
  }

  /** Undefined for any other error. */
  static conflictOf(error: unknown): Conflict | undefined {
    return error instanceof InvalidArgumentError && #conflict in error ? error.#conflict : undefined;
  }
}

/** How many checked paths a session remembers. A program can use a path for each key. */
export const maxRememberedPaths = 10_000;

/** The subdirectories that a session no longer lists: they hold the application's own znodes, or are unreadable. */
const unrelatedOf = sessionLocal(() => new Set<string>());
/** Contenders that share a listing also share the search of its subdirectories. */
const searches = new WeakMap<Listing, Promise<Rival | undefined> | undefined>();

/**
 * Warns if a contender waits for another kind of lock.
 *
 * @throws InvalidArgumentError if its blocker is of a kind that it must not wait for
 */
export function checkBlockerKind(session: Session, queue: WaitQueue, position: Position): void {
  if (position.kind !== "blocked" || position.otherMarker === undefined) return;
  const { directory: path } = queue;
  const own = kindsByMarker.get(queue.marker) as string;
  const kind = kindsByMarker.get(position.otherMarker) as string;
  if (isIncompatible(position.otherMarker))
    throw new PathInUseError({ path, own, rival: { kind, znode: joinPath(path, position.blocker) } });
  warnOfWait(session, path, own, kind);
}

/**
 * Checks the listing of a new contender for a semaphore or a group of shards. Returns undefined, and sends no request,
 * unless the listing has one of their subdirectories.
 *
 * @throws InvalidArgumentError if one is live; ServerError; the error that ended the session
 */
export function checkSubdirectories(session: Session, queue: WaitQueue, listing: Listing): Promise<void> | undefined {
  const own = kindsByMarker.get(queue.marker);
  if (own === undefined || listing.names.length === 1) return undefined;
  // A subdirectory is not a contender.
  if (listing.contendersOf(queue).length === listing.names.length) return undefined;
  if (!searches.has(listing)) searches.set(listing, searchSubdirectories(session, queue.directory, own, listing.names));
  return searches.get(listing)?.then((rival) => {
    if (rival !== undefined) throw new PathInUseError({ path: queue.directory, own, rival });
  });
}

/**
 * The check of a semaphore or a group of shards, which do not otherwise list their path. Call it after the create of
 * the recipe's own znode.
 *
 * @throws InvalidArgumentError if another kind is live at `path`; ServerError; the error that ended the session
 */
export async function checkPathKind(
  session: Session,
  path: string,
  own: RecipeKind,
  signal?: AbortSignal,
): Promise<void> {
  const names = (await listIfReadable(session, path, signal)) ?? [];
  const [first] = contendersOfAnyKind(names);
  const rival =
    first === undefined
      ? await searchSubdirectories(session, path, own, names)
      : { kind: kindsByMarker.get(first.marker) as string, znode: joinPath(path, first.name) };
  if (rival !== undefined) throw new PathInUseError({ path, own, rival });
}

/**
 * For a loop that has already held its lease, which another process's mistake must not end. If one of the checks above
 * rejects `attempt`, waits until the other recipe's znode is deleted. The loop has no znode meanwhile, so two such loops
 * cannot wait for each other.
 *
 * @returns undefined after a wait: the caller must enqueue again
 */
export async function waitIfPathInUse<T>(
  session: Session,
  attempt: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T | undefined> {
  try {
    return await attempt;
  } catch (error) {
    const conflict = PathInUseError.conflictOf(error);
    if (conflict === undefined) throw error;
    const { path, own, rival } = conflict;
    warnOfWait(session, path, own, rival.kind);
    await waitForDeletion(session, rival.znode, signal).done;
    return undefined;
  }
}

function searchSubdirectories(
  session: Session,
  path: string,
  own: string,
  names: readonly string[],
): Promise<Rival | undefined> | undefined {
  const candidates = subdirectoryKinds.filter(
    ({ kind, subdirectory }) =>
      kind !== own && names.includes(subdirectory) && !unrelatedOf(session).has(joinPath(path, subdirectory)),
  );
  if (candidates.length === 0) return undefined;
  const searching = Promise.all(candidates.map((candidate) => findLiveZnode(session, path, candidate)));
  return searching.then((rivals) => rivals.find((rival) => rival !== undefined));
}

async function findLiveZnode(
  session: Session,
  path: string,
  { kind, subdirectory, marker }: SubdirectoryKind,
): Promise<Rival | undefined> {
  const directory = joinPath(path, subdirectory);
  const names = await listIfReadable(session, directory);
  const [first] = sortContenders(names?.filter(isProtectedName) ?? [], marker);
  if (first !== undefined) return { kind, znode: joinPath(directory, first.name) };
  if (names === undefined || names.length > 0) {
    unrelatedOf(session).add(directory);
    forgetOldest(unrelatedOf(session), maxRememberedPaths);
  }
  return undefined;
}

async function listIfReadable(
  session: Session,
  directory: string,
  signal?: AbortSignal,
): Promise<readonly string[] | undefined> {
  try {
    return (await listQueue(session, directory, signal)).names;
  } catch (error) {
    if (error instanceof NoAuthError) return undefined;
    throw error;
  }
}

/** Warns once for each pair of kinds, not for each key. */
function warnOfWait(session: Session, path: string, own: string, kind: string): void {
  const conflict = `is also in use as a ${kind}, which blocks this ${own}`;
  warnOnce(coreOf(session).logger, `${path} ${conflict}; use one kind on a path`, {
    topic: conflict,
    kind: [own, kind].includes("read-write lock") ? "read-write-conflict" : "other-recipe",
  });
}
