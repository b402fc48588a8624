export function parentPath(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash <= 0 ? "/" : path.slice(0, slash);
}

export function nodeName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Whether the path is `root` or below it. */
export function isWithin(path: string, root: string): boolean {
  return path === root || root === "/" || (path.startsWith(root) && path[root.length] === "/");
}

export function joinPath(parent: string, name: string): string {
  return parent === "/" ? `/${name}` : `${parent}/${name}`;
}

/** The ancestors of a path, top down, excluding the root and the path itself. */
export function ancestors(path: string): string[] {
  const found: string[] = [];
  for (let slash = path.indexOf("/", 1); slash !== -1; slash = path.indexOf("/", slash + 1)) {
    found.push(path.slice(0, slash));
  }
  return found;
}

/**
 * The prefixes that a sequential znode may have been created with. The sequence number has 10 characters, or 11 if it
 * is a large negative number.
 */
export function prefixesOf(sequential: string): readonly string[] {
  return [sequential.slice(0, -10), sequential.slice(0, -11)];
}
