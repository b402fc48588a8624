import { writeFile } from "node:fs/promises";
import type { Command } from "commander";
import { doingConnected, serverCommand } from "../cli/command.ts";
import { type ExportedNode, type ExportedTree, exportFormat } from "../cli/export-format.ts";
import { toJson } from "../cli/output.ts";
import { jsonData } from "../cli/safe-text.ts";
import { kindOf } from "../cli/stat.ts";

interface Options {
  readonly output?: string;
  readonly acl?: true;
  readonly ephemeral?: true;
}

export function exportTree(): Command {
  const command = serverCommand(
    {
      name: "export",
      arguments: [["[path]", "default /"]],
      summary: "Write a subtree as JSON",
      details:
        "Paths are relative to the one exported, so that import can put them elsewhere. Ephemeral znodes are left out unless asked for, and ZooKeeper's own below /zookeeper always. Containers and times to live are not told by the servers: import makes persistent znodes. Not a snapshot: what changes meanwhile may be in or not.",
      examples: [
        ["export /config -o config.json", "for import"],
        ["export /config | jq '.nodes[].path'", "on stdout"],
      ],
    },
    (own) =>
      own
        .option("-o, --output <file>", "a file of this machine; without it, stdout")
        .option("--acl", "with the access control lists")
        .option("--ephemeral", "ephemeral znodes too; import makes them persistent"),
  );
  return doingConnected<[string?], Options>(command, async ({ client, out, signal }, [root = "/"], options) => {
    const { inBatches, readSubtree } = await import("../cli/subtree.ts");
    const { aclText } = await import("../cli/acl-text.ts");
    const found = await out.progress(`reading ${root}`, readSubtree(client, root, { signal }));
    const kept = found.filter(
      ({ path, stat }) =>
        !/^\/zookeeper(\/|$)/.test(path) && (kindOf(stat) === "persistent" || options.ephemeral === true),
    );
    const nodes = await inBatches(kept, async ({ path, data }): Promise<ExportedNode> => {
      const acl = options.acl === true ? { acl: (await client.getAcl(path, { signal })).acl.map(aclText) } : {};
      const relative = root === "/" ? path.slice(1) : path.slice(root.length + 1);
      return { path: relative, ...jsonData(data), ...acl };
    });
    const text = toJson({ format: exportFormat, root, nodes } satisfies ExportedTree, 2);
    if (options.output === undefined) out.line(text);
    else {
      await writeFile(options.output, `${text}\n`, { mode: 0o600 });
      out.note(`${nodes.length} znodes written to ${options.output}`);
    }
  });
}
