import { type Command, Option } from "commander";
import { doingConnected, serverCommand } from "../cli/command.ts";
import { exportLimit, parseExportedTree } from "../cli/export-format.ts";
import { type Done, putTree } from "../cli/import-tree.ts";
import { readStdin } from "../cli/input.ts";
import { givenText, readNamedText } from "../cli/input-text.ts";
import { safeLine } from "../cli/safe-text.ts";

interface Options {
  readonly overwrite?: true;
  readonly skip?: true;
  readonly dryRun?: true;
}

export function importTree(): Command {
  const command = serverCommand(
    {
      name: "import",
      arguments: [
        ["<file>", "what export wrote; - for stdin"],
        ["[path]", "where to; default where it was exported from"],
      ],
      summary: "Create or update a subtree from JSON",
      details:
        "Makes what is missing, parents included. A znode with other data stops it (status 4) unless --overwrite or --skip is given; nothing is ever deleted. Not atomic: what was done before a failure stays done. Sequence counters and the versions of configurations with a history continue, or a warning says that they restart. Other versions restart at 0, and containers become persistent.",
      examples: [
        ["import config.json", "to where it was"],
        ["import config.json /staging/config --dry-run", "what would be done elsewhere"],
        ["export /a | quorate import - /b --overwrite", "copy a subtree"],
      ],
    },
    (own) =>
      own
        .option("--overwrite", "write znodes whose data differ")
        .addOption(new Option("--skip", "leave znodes alone whose data differ").conflicts("overwrite"))
        .option("-n, --dry-run", "change nothing, say what would be done"),
  );
  return doingConnected<[string, string?], Options>(command, async (run, [file, target], options) => {
    const { out } = run;
    const what = "the export";
    const limit = exportLimit();
    const tree = parseExportedTree(
      file === "-" ? givenText(await readStdin(out, limit), what) : await readNamedText(file, what, limit),
    );
    const root = target ?? tree.root;
    const putting = putTree(run.client, tree, { ...options, root, signal: run.signal, warn: (text) => out.warn(text) });
    const done = await out.progress(`importing ${tree.nodes.length} znodes`, putting);
    const dryRun = options.dryRun === true;
    const counts: Record<Done, number> = { created: 0, updated: 0, unchanged: 0, skipped: 0 };
    for (const one of done) counts[one.done]++;
    const changes = dryRun ? done.filter((one) => one.done !== "unchanged") : [];
    const words = Object.entries(counts).map(([name, count]) => `${count} ${name}`);
    out.result({ root, dryRun, ...counts, ...(dryRun ? { changes } : {}) }, () => {
      for (const one of changes) out.line(`${one.done} ${safeLine(one.path)}`);
      out.line(`${dryRun ? "dry run: " : ""}${words.join(", ")}`);
    });
  });
}
