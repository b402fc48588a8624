import { jsonData } from "@quorate/core/internal";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../cli/command.ts";
import { previewData } from "../cli/data-text.ts";
import { reportIncomplete } from "../cli/incomplete.ts";
import { parseCount } from "../cli/option-values.ts";
import { safeLine } from "../cli/safe-text.ts";
import { kindOf } from "../cli/stat.ts";

interface Options {
  readonly depth?: number;
  readonly data?: true;
}

export function tree(): Command {
  const command = serverCommand(
    {
      name: "tree",
      arguments: [["[path]", "default /"]],
      summary: "Print a subtree",
      details:
        "Ephemeral znodes are marked with *. Skips znodes without read permission, and then exits with status 5.",
      examples: [
        ["tree /", "the whole tree"],
        ["tree /services --depth 2 --data", "two levels, with a preview of the data"],
      ],
    },
    (own) =>
      own
        .option("-d, --depth <levels>", "number of levels to show; all if omitted", parseCount)
        .option("--data", "show a preview of each znode's data"),
  );
  return setConnectedAction<[string?], Options>(command, async ({ client, out, signal }, [path = "/"], options) => {
    const { readSubtree } = await import("../cli/subtree.ts");
    const unreadable: string[] = [];
    const onForbidden = (hidden: string): void => void unreadable.push(hidden);
    const reading = readSubtree(client, path, { maxDepth: options.depth, onForbidden, signal });
    const nodes = await out.progress(`reading ${path}`, reading);
    if (out.isJson) {
      const json = nodes.map((node) => ({
        path: node.path,
        kind: kindOf(node.stat),
        version: node.stat.version,
        ...(options.data === true ? jsonData(node.data) : {}),
      }));
      out.result(json, () => {});
      return reportIncomplete(out, { unreadable });
    }
    const branches = branchesOf(nodes.map(({ depth }) => depth));
    for (const [index, { path: at, data, stat }] of nodes.entries()) {
      const name = index === 0 ? at : at.slice(at.lastIndexOf("/") + 1);
      const mark = kindOf(stat) === "ephemeral" ? "*" : "";
      const text =
        options.data === true && data !== null && data.length > 0 ? `  ${out.colors.dim(previewData(data))}` : "";
      out.line(`${branches[index] ?? ""}${safeLine(name)}${mark}${text}`);
    }
    return reportIncomplete(out, { unreadable });
  });
}

/** Returns the branch prefix of each line, given the depths of the nodes in tree order. */
export function branchesOf(depths: readonly number[]): string[] {
  /** The depths at which a later sibling exists. Built from the last line upwards. */
  const openDepths = new Set<number>();
  const branches: string[] = [];
  for (const depth of depths.toReversed()) {
    const bars = Array.from({ length: Math.max(0, depth - 1) }, (_, index) =>
      openDepths.has(index + 1) ? "│   " : "    ",
    );
    branches.push(depth === 0 ? "" : `${bars.join("")}${openDepths.has(depth) ? "├── " : "└── "}`);
    for (const deeper of openDepths) if (deeper > depth) openDepths.delete(deeper);
    openDepths.add(depth);
  }
  return branches.toReversed();
}
