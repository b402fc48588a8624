import { groupBy, isProtectedName, nextSequence, nodeName, parentPath } from "@quorate/core/internal";
import { queueItemAt, sequenceNumberOf } from "./export-format.ts";
import type { ReadTree } from "./export-read.ts";
import { queuePart } from "./recipe-path.ts";

/**
 * The directories whose sequence counter an export records: those with a numbered child, and the emptied ones, whose
 * numbers may live on as ids. The numbers of a lock's contenders and of a queue mean nothing after their deletion.
 */
export function directoriesWithCounters({ nodes, walked }: ReadTree): ReadonlySet<string> {
  const isNumbered = (path: string): boolean => sequenceNumberOf(path) !== undefined;
  const belowRoot = walked.filter((path) => path !== "/");
  const children = groupBy(belowRoot, parentPath);
  const isInQueue = (path: string): boolean => {
    if (!queuePart.test(nodeName(path))) return queueItemAt(path) !== undefined;
    const parts = children.get(parentPath(path)) ?? [];
    return parts.length > 1 && parts.every((part) => queuePart.test(nodeName(part)));
  };
  const emptied = nodes.filter(
    ({ path, stat }) =>
      nextSequence(stat) > 0 &&
      // An export usually omits these children, because they are ephemeral.
      (children.get(path) ?? []).every((child) => isNumbered(child) && !isProtectedName(nodeName(child))) &&
      !isInQueue(path),
  );
  const numbered = nodes.filter(({ path }) => isNumbered(path));
  return new Set([...numbered.map(({ path }) => parentPath(path)), ...emptied.map(({ path }) => path)]);
}
