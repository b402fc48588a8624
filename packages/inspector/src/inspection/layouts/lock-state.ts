import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { type Contender, sortContenders } from "@quorate/core/recipe";

/**
 * The state of a lock, derived from the names of its znodes. The names show that the lock is held, but not the holder's
 * id.
 */
export interface LockState {
  readonly path: string;
  readonly kind: "mutex" | "read-write" | "semaphore";
  /** Paths of the holders' znodes, oldest first. */
  readonly holders: readonly string[];
  /** Paths of the waiting contenders' znodes, in queue order. */
  readonly waiting: readonly string[];
}

/** Names of the children. */
type ChildrenOf = (path: string) => readonly string[];

/** The marker before a reader's sequence number. Quorate and Apache Curator use the first, kazoo the second. */
const readers = ["__READ__", "__rlock__"];
const writer = "__WRIT__";
/**
 * The markers of mutexes. Quorate, Apache Curator and the Go client use the first. kazoo uses the second, also for
 * writers.
 */
const mutexes = ["lock-", "__lock__"];
/** The marker of a semaphore's permits. */
const permit = "lease-";

/** Contenders are ephemeral, so they have no children. */
export function isContender(name: string): boolean {
  return sortContenders([name], permit, writer, ...readers, ...mutexes).length > 0;
}

export function isReader(name: string): boolean {
  return sortContenders([name], ...readers).length > 0;
}

/**
 * The locks at exactly this path. There is more than one only if programs disagree about the kind of lock, and such
 * locks do not exclude each other.
 */
export function locksAt(path: string, childrenOf: ChildrenOf): readonly LockState[] {
  const found: LockState[] = [];
  const contenders = contendersAt(path, childrenOf, writer, ...readers, ...mutexes);
  if (contenders.length > 0 && !isSemaphoreQueue(path, childrenOf)) {
    const isShared = contenders.some(({ marker }) => marker === writer || readers.includes(marker));
    const paths = pathsOf(path, contenders);
    const count = countOfHolders(contenders);
    const kind = isShared ? "read-write" : "mutex";
    found.push({ path, kind, holders: paths.slice(0, count), waiting: paths.slice(count) });
  }
  const [leases, gate] = [joinPath(path, "leases"), joinPath(path, "locks")];
  const holders = pathsOf(leases, contendersAt(leases, childrenOf, permit));
  const waiting = isSemaphoreQueue(gate, childrenOf) ? pathsOf(gate, contendersAt(gate, childrenOf, "lock-")) : [];
  if (holders.length + waiting.length > 0) found.push({ path, kind: "semaphore", holders, waiting });
  return found;
}

function contendersAt(directory: string, childrenOf: ChildrenOf, ...markers: readonly string[]): readonly Contender[] {
  return sortContenders(childrenOf(directory), ...markers);
}

function pathsOf(directory: string, contenders: readonly Contender[]): readonly string[] {
  return contenders.map(({ name }) => joinPath(directory, name));
}

/** A semaphore's wait queue is a sibling of its permits, and is not a lock in itself. */
function isSemaphoreQueue(path: string, childrenOf: ChildrenOf): boolean {
  return nodeName(path) === "locks" && childrenOf(parentPath(path)).includes("leases");
}

/**
 * Counts the readers before the first writer, or else one writer. A writer may also hold read znodes, which have the
 * same sequence number.
 */
function countOfHolders(contenders: readonly Contender[]): number {
  const [first] = contenders;
  const reads = ({ marker }: Contender): boolean => readers.includes(marker);
  const isBehind = (contender: Contender): boolean =>
    first !== undefined && reads(first) ? !reads(contender) : contender.sequence !== first?.sequence;
  const count = contenders.findIndex(isBehind);
  return count === -1 ? contenders.length : count;
}
