import { type Client, NoAuthError, NoNodeError, type Stat } from "@quorate/core";

export interface SubtreeNode {
  readonly path: string;
  readonly depth: number;
  readonly data: Uint8Array | null;
  readonly stat: Stat;
}

export interface SubtreeOptions {
  /** Levels below the root; default all. */
  readonly maxDepth?: number | undefined;
  /** Ends the walk, which then returns the znodes found so far. Default no bound. */
  readonly maxNodes?: number | undefined;
  /** Gets the path of each znode that may not be read, and the result leaves it out. Default: such a znode is an error. */
  readonly onForbidden?: ((path: string) => void) | undefined;
  readonly signal: AbortSignal;
}

/** Number of requests under way at once: enough to hide the round trips, and no burst for the servers. */
const batchSize = 64;

/** Does work that needs a server's answer for each item, many items at a time. */
export async function inBatches<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const done: R[] = [];
  for (let at = 0; at < items.length; at += batchSize)
    done.push(...(await Promise.all(items.slice(at, at + batchSize).map(work))));
  return done;
}

export function childPath(parent: string, name: string): string {
  return parent === "/" ? `/${name}` : `${parent}/${name}`;
}

/**
 * Reads a znode and everything below it, parents before their children, siblings by name. It leaves out znodes that go away meanwhile. It
 * reads level by level, so the result is no snapshot.
 *
 * @throws NoNodeError if the root is missing
 */
export async function readSubtree(client: Client, root: string, options: SubtreeOptions): Promise<SubtreeNode[]> {
  const { maxDepth = Number.POSITIVE_INFINITY, maxNodes = Number.POSITIVE_INFINITY, signal } = options;
  const found = new Map<string, SubtreeNode>();
  const read = async (path: string, depth: number): Promise<string[]> => {
    try {
      const { data, stat } = await client.get(path, { signal });
      found.set(path, { path, depth, data, stat });
      if (depth >= maxDepth || stat.numChildren === 0) return [];
      return (await client.children(path, { signal })).map((name) => childPath(path, name));
    } catch (error) {
      if (error instanceof NoNodeError && depth > 0) return [];
      if (!(error instanceof NoAuthError) || options.onForbidden === undefined) throw error;
      options.onForbidden(path);
      return [];
    }
  };
  let level = [root];
  for (let depth = 0; level.length > 0 && found.size < maxNodes; depth++) {
    const next: string[] = [];
    for (let at = 0; at < level.length && found.size < maxNodes; at += batchSize) {
      const batch = level.slice(at, at + batchSize);
      // This adds them one by one: as arguments of one call they would be too many.
      for (const paths of await Promise.all(batch.map((path) => read(path, depth))))
        for (const path of paths) next.push(path);
    }
    level = next;
  }
  return [...found.values()].sort((a, b) => inTreeOrder(a.path, b.path));
}

/** Compares by components, so that `/a/b` comes before `/a-b`. */
function inTreeOrder(a: string, b: string): number {
  const [left, right] = [a.replaceAll("/", "\u0000"), b.replaceAll("/", "\u0000")];
  return left < right ? -1 : left > right ? 1 : 0;
}
