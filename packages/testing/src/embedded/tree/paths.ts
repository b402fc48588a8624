import type { Znode } from "./znode.ts";

/**
 * The characters that ZooKeeper's PathUtils rejects. They include surrogates, so paths are limited to the Basic
 * Multilingual Plane.
 */
const forbiddenCharacters = /[\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/;

/** An empty name, `.` or `..`. */
const noName = /\/\.{0,2}(?:\/|$)/;

/** Whether a znode can have this path (org.apache.zookeeper.common.PathUtils). */
export function isValidPath(path: string): boolean {
  if (path === "/") return true;
  return path.startsWith("/") && !path.endsWith("/") && !forbiddenCharacters.test(path) && !noName.test(path);
}

/** The parent's path. The root is its own parent. */
export function parentOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? "/" : path.slice(0, slash);
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

export function childOf(parent: string, name: string): string {
  return parent === "/" ? `/${name}` : `${parent}/${name}`;
}

/** Yields a znode and its descendants, parents first. Iterative, so that a deep tree cannot overflow the stack. */
export function* walk(nodes: ReadonlyMap<string, Znode>, from: string): Generator<[string, Znode]> {
  const waiting = [from];
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    const node = nodes.get(path);
    if (node === undefined) continue;
    yield [path, node];
    for (const name of node.children) waiting.push(childOf(path, name));
  }
}
