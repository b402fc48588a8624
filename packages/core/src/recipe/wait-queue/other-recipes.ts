/** Recipes of different kinds ignore each other's contenders, so a deploy that replaces one has two holders. @module */
import type { Logger } from "../../diagnostics/logger.ts";
import { warnOnce } from "../../diagnostics/warning-limiter.ts";
import { NoAuthError } from "../../errors/server-errors.ts";
import { coreOf, type Session } from "../../session/session.ts";
import { joinPath } from "../../znode/path.ts";
import { sortContenders } from "./contender-names.ts";
import type { Listing, WaitQueue } from "./wait-queue.ts";

const kindsByMarker = new Map([
  ["lock-", "mutex"],
  ["__READ__", "read-write lock"],
  ["__WRIT__", "read-write lock"],
  ["lease-", "semaphore"],
  ["latch-", "leader latch"],
  ["turn-", "schedule"],
  ["__lock__", "kazoo lock"],
  ["__rlock__", "kazoo lock"],
]);

/** Warns of the contenders among `names` that are not of the kind `own`: once for each pair of kinds, not for each key. */
export function warnOfOtherKinds(logger: Logger, path: string, own: string, names: readonly string[]): void {
  const contenders = sortContenders(names, ...kindsByMarker.keys());
  for (const kind of new Set(contenders.map(({ marker }) => kindsByMarker.get(marker)))) {
    const conflict = `is also in use as a ${kind}, which this ${own} does not exclude`;
    if (kind !== own) warnOnce(logger, conflict, `${path} ${conflict}; use one kind on a path`, "other-recipe");
  }
}

/** A contender's name starts with a UUID, unlike the directory of a nested lock. */
const hasUuid = (name: string): boolean => /^(?:_c_|[\da-f]{32}__)/.test(name);
const isPermit = (name: string): boolean => hasUuid(name) && name.includes("-lease-");

/** Contenders that share a listing search it once. */
const searched = new WeakSet<Listing>();
/** The sessions whose application keeps its own znodes in a directory `leases`, which may be expensive to list. */
const withOwnLeases = new WeakSet<Session>();

/** Warns if the listing of a new contender shows another recipe at the queue's path. */
export function warnOfOtherRecipe(listing: Listing, queue: WaitQueue, session: Session): void {
  const { names } = listing;
  if (names.length === 1 || names.length === listing.contendersOf(queue).length || searched.has(listing)) return;
  searched.add(listing);
  const own = kindsByMarker.get(queue.marker);
  if (own === undefined) return;
  const { logger } = coreOf(session);
  const warnOf = (others: readonly string[]): void => warnOfOtherKinds(logger, queue.directory, own, others);
  warnOf(names.filter((name) => listing.indexOf(name, queue) === undefined && hasUuid(name)));

  // Only a permit proves a semaphore: its two directories outlive it, and an application may use the same names.
  if (!names.includes("leases") || !names.includes("locks") || withOwnLeases.has(session)) return;
  session.children(joinPath(queue.directory, "leases")).then(
    (children) => (children.every(isPermit) ? warnOf(children) : withOwnLeases.add(session)),
    (error) => error instanceof NoAuthError && withOwnLeases.add(session),
  );
}
