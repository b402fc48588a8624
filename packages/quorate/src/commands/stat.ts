import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../cli/command.ts";
import { safeLine } from "../cli/safe-text.ts";
import { requireStat, statJson, statRows } from "../cli/stat.ts";

export function stat(): Command {
  const command = serverCommand({
    name: "stat",
    arguments: [["<path>", ""]],
    summary: "Show a znode's metadata",
    details:
      "Exits with status 3 if the znode does not exist. Servers since 3.8.4 and 3.9.2 require read permission; without it, the status is 5.",
    examples: [
      ["stat /config/app", "kind, times, versions, sizes"],
      ["stat /config/app --quiet > /dev/null && echo there", "test for existence in a script"],
    ],
  });
  return setConnectedAction<[string]>(command, async ({ client, out, signal }, [path]) => {
    const found = await requireStat(client, path, signal);
    if (out.isJson) out.result({ path, ...statJson(found) }, () => {});
    else await out.table([safeLine(path), ""], statRows(found));
  });
}
