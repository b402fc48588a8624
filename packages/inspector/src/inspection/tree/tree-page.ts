import type { CachedNode } from "@quorate/core";
import { joinPath, nodeName } from "@quorate/core/internal";
import { jobIdOf, parseItemName } from "@quorate/sync";
import { jobIdIn } from "../../job-id.ts";
import type { SearchResult, TreePage } from "../../view.ts";
import type { ZnodeTree } from "../layouts/layout.ts";

const pageSize = 200;
const maxFound = 200;
/** Longer names are omitted to limit the size of a page. */
const maxNameLength = 1_000;

/** The next 200 children, sorted by name. */
export function treePage(tree: ZnodeTree, path: string, after: string | undefined): TreePage {
  const names = tree
    .children(path)
    .filter((name) => name.length <= maxNameLength && (after === undefined || name > after))
    .sort();
  const shown = names.slice(0, pageSize);
  const children = shown.map((name) => {
    const child = joinPath(path, name);
    return { name, children: tree.children(child).length, bytes: Math.max(0, tree.get(child)?.stat.dataLength ?? 0) };
  });
  const last = shown.at(-1);
  return { path, children, ...(names.length > pageSize && last !== undefined && { next: last }) };
}

/**
 * The first 200 paths that contain `text`, ignoring case, or that are queue items with this job id. The match must end
 * in the znode's own name, or a search would list every descendant too. The znode whose path is `text` comes first.
 */
export function search(znodes: Iterable<readonly [string, CachedNode]>, text: string): SearchResult {
  const exact = text.replace(/(?<=.)\/$/, "");
  const wanted = exact.toLowerCase();
  const found: string[] = [];
  const isJobId = jobIdIn(wanted) === wanted;
  for (const [path, { stat }] of znodes) {
    const name = nodeName(path);
    if (path.length > maxNameLength || name === "") continue;
    // The name of an item of an earlier release does not contain its job id.
    const item = isJobId ? parseItemName(name) : undefined;
    if (matchesPath(path.toLowerCase(), wanted) || (item !== undefined && jobIdOf(item, stat) === wanted))
      found.push(path);
  }
  const inOrder = found
    .map((path) => path.replaceAll("/", "\0"))
    .sort()
    .map((path) => path.replaceAll("\0", "/"));
  return {
    paths: inOrder.sort((a, b) => Number(b === exact) - Number(a === exact)).slice(0, maxFound),
    more: found.length > maxFound,
  };
}

function matchesPath(path: string, wanted: string): boolean {
  const start = path.lastIndexOf(wanted);
  return start >= 0 && start + wanted.length > path.lastIndexOf("/") + 1;
}
