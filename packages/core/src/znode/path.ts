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

/** Every ancestor of a path from the top down, without the path itself and the root. */
export function ancestors(path: string): string[] {
  const found: string[] = [];
  for (let slash = path.indexOf("/", 1); slash !== -1; slash = path.indexOf("/", slash + 1)) {
    found.push(path.slice(0, slash));
  }
  return found;
}

/** The paths or names that the create of a sequential znode may have asked for. The number has 10 characters, or 11 if it is negative and long. */
export function prefixesOf(sequential: string): readonly string[] {
  return [sequential.slice(0, -10), sequential.slice(0, -11)];
}
