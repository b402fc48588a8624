import { groupBy, isProtectedName, nextSequence, nodeName, parentPath } from "@quorate/core/internal";
import { queueItemAt, sequenceNumberOf } from "./export-format.ts";
import type { ReadTree } from "./export-read.ts";
import { queuePart } from "./recipe-path.ts";

/**
 * The directories whose sequence counter an export records: those with a numbered child, and those whose
 * deleted children may live on as ids. The numbers of a lock's contenders and of a queue mean nothing after their
 * deletion.
 */
export function directoriesWithCounters({ nodes, walked }: ReadTree): ReadonlySet<string> {
  const isNumbered = (path: string): boolean => sequenceNumberOf(path) !== undefined;
  const belowRoot = walked.filter((path) => path !== "/");
  const children = groupBy(belowRoot, parentPath);
  const queues = queueDirectories(walked);
  const emptied = nodes.filter(({ path, stat }) => {
    const below = children.get(path) ?? [];
    return (
      // An export usually omits the numbered children here, because they are ephemeral.
      nextSequence(stat) > below.filter((child) => !isNumbered(child)).length &&
      !below.some((child) => isProtectedName(nodeName(child))) &&
      !queues.has(path) &&
      queueItemAt(path) === undefined
    );
  });
  const numbered = nodes.filter(({ path }) => isNumbered(path));
  return new Set([...numbered.map(({ path }) => parentPath(path)), ...emptied.map(({ path }) => path)]);
}

/** The queues among the paths of a tree, and their children, such as `items` and `claims`. */
function queueDirectories(paths: readonly string[]): ReadonlySet<string> {
  const belowRoot = paths.filter((path) => path !== "/");
  const queues = [...groupBy(belowRoot, parentPath)].filter(
    ([, parts]) => parts.length > 1 && parts.every((part) => queuePart.test(nodeName(part))),
  );
  return new Set(queues.flatMap(([queue, parts]) => [queue, ...parts]));
}
