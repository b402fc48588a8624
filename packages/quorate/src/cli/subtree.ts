import { type Client, NoAuthError, NoNodeError, type Stat } from "@quorate/core";
import { joinPath } from "@quorate/core/internal";

export interface SubtreeNode {
  readonly path: string;
  readonly depth: number;
  readonly data: Uint8Array | null;
  readonly stat: Stat;
}

export interface SubtreeOptions {
  /** The number of levels to read below the root. Default: all. */
  readonly maxDepth?: number | undefined;
  /** Called for each znode without read permission, which is then skipped. By default such a znode is an error. */
  readonly onForbidden?: ((path: string) => void) | undefined;
  /** Selects descendants that are not read, along with their subtrees. */
  readonly isSkipped?: ((path: string) => boolean) | undefined;
  readonly signal: AbortSignal;
}

/** The number of concurrent requests: enough to hide latency without flooding the server. */
const batchSize = 64;

/** Maps items with an async function, one batch at a time. */
export async function inBatches<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const done: R[] = [];
  for (let at = 0; at < items.length; at += batchSize)
    done.push(...(await Promise.all(items.slice(at, at + batchSize).map(work))));
  return done;
}

/**
 * Reads a subtree, with parents before children and siblings sorted by name. Skips znodes that are deleted during the
 * walk. The tree is read level by level, so the result is not a snapshot.
 *
 * @throws NoNodeError if the root is missing
 */
export async function readSubtree(client: Client, root: string, options: SubtreeOptions): Promise<SubtreeNode[]> {
  const { maxDepth = Number.POSITIVE_INFINITY, signal } = options;
  const found = new Map<string, SubtreeNode>();
  const read = async (path: string, depth: number): Promise<string[]> => {
    try {
      const { data, stat } = await client.get(path, { signal });
      found.set(path, { path, depth, data, stat });
      if (depth >= maxDepth || stat.numChildren === 0) return [];
      return (await client.children(path, { signal })).map((name) => joinPath(path, name));
    } catch (error) {
      if (error instanceof NoNodeError && depth > 0) return [];
      if (!(error instanceof NoAuthError) || options.onForbidden === undefined) throw error;
      options.onForbidden(path);
      return [];
    }
  };
  let level = [root];
  for (let depth = 0; level.length > 0; depth++) {
    const next: string[] = [];
    for (let at = 0; at < level.length; at += batchSize) {
      const batch = level.slice(at, at + batchSize);
      // Spreading the paths into one push() could exceed the argument limit.
      for (const paths of await Promise.all(batch.map((path) => read(path, depth))))
        for (const path of paths) if (options.isSkipped?.(path) !== true) next.push(path);
    }
    level = next;
  }
  return [...found.values()].sort((a, b) => inTreeOrder(a.path, b.path));
}

/** Compares by components, so that `/a/b` comes before `/a-b`. */
export function inTreeOrder(a: string, b: string): number {
  const [left, right] = [a.replaceAll("/", "\u0000"), b.replaceAll("/", "\u0000")];
  return left < right ? -1 : left > right ? 1 : 0;
}
