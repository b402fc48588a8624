import type { Stat } from "@quorate/core";
import { catchNoAuth, joinPath } from "@quorate/core/internal";
import type { Command } from "commander";
import { type Connected, serverCommand, setConnectedAction } from "../cli/command.ts";
import { reportIncomplete } from "../cli/incomplete.ts";
import type { Run } from "../cli/run.ts";
import { safeLine } from "../cli/safe-text.ts";
import { kindOf, statJson } from "../cli/stat.ts";
import { inBatches, readSubtree } from "../cli/subtree.ts";
import { isoTime } from "../cli/time.ts";

interface Options {
  readonly long?: true;
  readonly recursive?: true;
}

export function ls(): Command {
  const command = serverCommand(
    {
      name: "ls",
      arguments: [["[path]", "default /"]],
      summary: "List the children of a znode",
      details: "With --long or --recursive, skips znodes without read permission, and then exits with status 5.",
      examples: [
        ["ls /services", "one name per line"],
        ["ls -l /services", "with kind, version, size, child count and modification time"],
        ["ls -R /services", "the paths of all descendants"],
        ["ls /services --json | jq -r '.[]'", "machine-readable output"],
      ],
    },
    (own) =>
      own
        .option("-l, --long", "show each znode's metadata")
        .option("-R, --recursive", "list the paths of the znode and all its descendants"),
  );
  return setConnectedAction<[string?], Options>(command, async (run, [path = "/"], { long, recursive }) => {
    if (long !== true && recursive !== true) {
      const names = (await run.client.children(path, { signal: run.signal })).sort();
      return printNames(run, names);
    }
    const unreadable: string[] = [];
    const list = recursive === true ? descendantsOf : childrenOf;
    const nodes = await list(run, path, (hidden) => void unreadable.push(hidden));
    const names = nodes.map(({ name }) => name);
    if (long === true) await printLong(run, nodes);
    else printNames(run, names);
    return reportIncomplete(run.out, { unreadable });
  });
}

interface Listed {
  readonly name: string;
  readonly stat: Stat;
}

function printNames({ out }: Run, names: readonly string[]): void {
  out.result(names, () => {
    for (const name of names) out.line(safeLine(name));
  });
}

async function printLong({ out }: Run, nodes: readonly Listed[]): Promise<void> {
  if (out.isJson)
    return out.result(
      nodes.map(({ name, stat }) => ({ name, ...statJson(stat) })),
      () => {},
    );
  const rows = nodes.map(({ name, stat }) => [
    kindOf(stat),
    `v${stat.version}`,
    String(stat.dataLength),
    String(stat.numChildren),
    isoTime(Number(stat.mtime)),
    safeLine(name),
  ]);
  await out.table(["KIND", "VERSION", "BYTES", "CHILDREN", "MODIFIED", "NAME"], rows);
}

async function childrenOf(
  { client, signal }: Connected,
  path: string,
  onForbidden: (path: string) => void,
): Promise<readonly Listed[]> {
  const names = (await client.children(path, { signal })).sort();
  const stats = await inBatches(names, (name) => catchNoAuth(client.exists(joinPath(path, name), { signal })));
  return names.flatMap((name, index) => {
    const stat = stats[index];
    if (stat === "unreadable") onForbidden(joinPath(path, name));
    return stat === undefined || stat === "unreadable" ? [] : { name, stat };
  });
}

async function descendantsOf(
  { client, signal }: Connected,
  path: string,
  onForbidden: (path: string) => void,
): Promise<readonly Listed[]> {
  const nodes = await readSubtree(client, path, { onForbidden, signal });
  return nodes.map(({ path: name, stat }) => ({ name, stat }));
}
