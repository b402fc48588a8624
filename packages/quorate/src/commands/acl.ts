import type { NodeAcl } from "@quorate/core";
import type { Command } from "commander";
import { optionalRead, serverCommand, setConnectedAction } from "../cli/command.ts";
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
        "Entries are scheme:id:perms, as in zkCli.sh; perms are c(reate) d(elete) r(ead) w(rite) a(dmin). --set also accepts open (full access for anyone), read (read access for anyone) and creator (full access for the identities in --auth-file). A configuration's history gets the same ACL, unless it is at a custom path. A protected entry of the history becomes public only if you run --set on that entry.",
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
  return setConnectedAction<[string], Options>(command, async (run, [path], { set, version }) => {
    const { client, out, signal } = run;
    const { aclText, parseAcl } = await import("../cli/acl-text.ts");
    const resultOf = ({ acl: entries, stat }: NodeAcl): [object, () => void] => {
      const texts = entries.map(aclText);
      return [{ path, acl: texts, version: stat.aversion }, () => out.line(texts.map(safeLine).join("\n"))];
    };
    if (set === undefined) return out.result(...resultOf(await client.getAcl(path, { signal })));
    const entries = parseAcl(set);
    const { setAclWithHistory } = await import("./config/history-acl.ts");
    const stat = await setAclWithHistory(run, path, entries, version);
    // Only the server knows the identities that `creator` stands for. The new ACL may forbid this read.
    const stored = await optionalRead(run, (options) => client.getAcl(path, options));
    const isSame = stored?.stat.czxid === stat.czxid && stored.stat.aversion === stat.aversion;
    out.applied(...resultOf(isSame ? stored : { acl: entries, stat }));
    if (stored === undefined && !out.isJson) out.note("the ACL was replaced, but could not be read back");
  });
}
