import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../cli/command.ts";
import { parseVersion } from "../cli/option-values.ts";
import { safeLine } from "../cli/safe-text.ts";

interface Options {
  readonly set?: string;
  readonly version?: number;
}

export function acl(): Command {
  const command = serverCommand(
    {
      name: "acl",
      arguments: [["<path>", ""]],
      summary: "Show or replace a znode's access control list",
      details:
        "Entries are scheme:id:perms, as in zkCli.sh; perms are c(reate) d(elete) r(ead) w(rite) a(dmin). --set also accepts open (full access for anyone), read (read access for anyone) and creator (full access for the identities in --auth-file).",
      examples: [
        ["acl /config", "print the ACL"],
        ["acl /config --set world:anyone:r,digest:ops:HASH=:cdrwa", "replace it"],
        ["acl /config --set creator --auth-file ops.auth", "restrict it to these identities"],
      ],
    },
    (own) =>
      own
        .option("--set <acl>", "replace the ACL")
        .option("--version <number>", "replace only if the ACL version matches", parseVersion),
  );
  return setConnectedAction<[string], Options>(command, async ({ client, out, signal }, [path], options) => {
    const { aclText, parseAcl } = await import("../cli/acl-text.ts");
    const { set, version } = options;
    if (set !== undefined) {
      await client.setAcl(path, parseAcl(set), { signal, ...(version === undefined ? {} : { version }) });
    }
    const { acl: entries, stat } = await client.getAcl(path, { signal });
    const texts = entries.map(aclText);
    out.result({ path, acl: texts, version: stat.aversion }, () => {
      for (const text of texts) out.line(safeLine(text));
    });
  });
}
