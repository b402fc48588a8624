import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { type Contender, sortContenders } from "@quorate/core/recipe";

/** A lock, as the names of its znodes show it. They may not show the name of its holder, but they always show that it is held. */
export interface LockLine {
  readonly path: string;
  readonly kind: "mutex" | "read-write" | "semaphore";
  /** Paths of the holders' znodes, the oldest first. */
  readonly holders: readonly string[];
  /** Paths of the waiting contenders' znodes, the next holder first. */
  readonly waiting: readonly string[];
}

/** Names of the children. */
type ChildrenOf = (path: string) => readonly string[];

/** Readers' names have these before the sequence number: Apache Curator's and ours the first, kazoo's the second. */
const readers = ["__READ__", "__rlock__"];
const writer = "__WRIT__";
/** The same for mutexes: ours, Apache Curator's and Go's have the first; kazoo's have the second, and so do its writers. */
const mutexes = ["lock-", "__lock__"];
/** The same for the permits of a semaphore. */
const permit = "lease-";

/** Contenders are ephemeral, so they have no children. */
export function isContender(name: string): boolean {
  return sortContenders([name], permit, writer, ...readers, ...mutexes).length > 0;
}

/**
 * The locks that use this very path. There is more than one only if programs do not agree on the kind of lock: these locks do not exclude
 * each other.
 */
export function locksAt(path: string, childrenOf: ChildrenOf): readonly LockLine[] {
  const found: LockLine[] = [];
  const line = contendersAt(path, childrenOf, writer, ...readers, ...mutexes);
  if (line.length > 0 && !isLineOfSemaphore(path, childrenOf)) {
    const isShared = line.some(({ marker }) => marker === writer || readers.includes(marker));
    const paths = pathsOf(path, line);
    const count = countOfHolders(line);
    const kind = isShared ? "read-write" : "mutex";
    found.push({ path, kind, holders: paths.slice(0, count), waiting: paths.slice(count) });
  }
  const [leases, gate] = [joinPath(path, "leases"), joinPath(path, "locks")];
  const holders = pathsOf(leases, contendersAt(leases, childrenOf, permit));
  const waiting = isLineOfSemaphore(gate, childrenOf) ? pathsOf(gate, contendersAt(gate, childrenOf, "lock-")) : [];
  if (holders.length + waiting.length > 0) found.push({ path, kind: "semaphore", holders, waiting });
  return found;
}

function contendersAt(directory: string, childrenOf: ChildrenOf, ...markers: readonly string[]): readonly Contender[] {
  return sortContenders(childrenOf(directory), ...markers);
}

function pathsOf(directory: string, line: readonly Contender[]): readonly string[] {
  return line.map(({ name }) => joinPath(directory, name));
}

/** The queue of a semaphore is beside its permits, and is no lock of its own. */
function isLineOfSemaphore(path: string, childrenOf: ChildrenOf): boolean {
  return nodeName(path) === "locks" && childrenOf(parentPath(path)).includes("leases");
}

/**
 * Counts all readers before the first writer, or else one writer. An owner may hold more znodes than that of its writing; they have the same
 * sequence number.
 */
function countOfHolders(line: readonly Contender[]): number {
  const [first] = line;
  const isReader = ({ marker }: Contender): boolean => readers.includes(marker);
  const isBehind = (contender: Contender): boolean =>
    first !== undefined && isReader(first) ? !isReader(contender) : contender.sequence !== first?.sequence;
  const count = line.findIndex(isBehind);
  return count === -1 ? line.length : count;
}
