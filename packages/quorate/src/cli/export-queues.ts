import { groupBy, nodeName, parentPath } from "@quorate/core/internal";
import { queuePart } from "./recipe-path.ts";

/** The queues among the paths of a tree, and their children, such as `items` and `claims`. */
export function queueDirectories(paths: readonly string[]): ReadonlySet<string> {
  const belowRoot = paths.filter((path) => path !== "/");
  const queues = [...groupBy(belowRoot, parentPath)].filter(
    ([, parts]) => parts.length > 1 && parts.every((part) => queuePart.test(nodeName(part))),
  );
  return new Set(queues.flatMap(([queue, parts]) => [queue, ...parts]));
}
