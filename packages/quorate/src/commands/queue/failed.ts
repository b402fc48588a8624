import type { FailedItems } from "@quorate/sync";
import type { Command } from "commander";
import { doingConnected } from "../../shared/command.ts";
import { CommandError, ExitStatus, UsageError } from "../../shared/exit-status.ts";
import { safeLine } from "../../shared/safe-text.ts";
import { written } from "../../shared/written.ts";
import { noteIfMissing } from "./missing.ts";

interface Options {
  readonly all?: true;
}

type Deed = (
  failed: FailedItems<Uint8Array>,
  id: string,
  callOptions: { readonly signal: AbortSignal },
) => Promise<void>;

/**
 * Makes a command do something with each of the failed items that it names. If one of them is missing, it does nothing.
 *
 * @param done the words that report it, such as `put back`
 */
export function doingWithFailed(command: Command, done: string, deed: Deed): Command {
  return doingConnected<[string, string[]], Options>(command, async (run, [path, named], { all }) => {
    if ((named.length === 0) !== (all === true)) throw new UsageError("name the items, or give --all");
    const { client, out, signal } = run;
    const { Queue } = await import("@quorate/sync");
    const { failed } = new Queue<Uint8Array>(client, path, { codec: "bytes" });
    await client.sync(path, { signal });
    const there = (await failed.list({ limit: Number.POSITIVE_INFINITY, signal })).map(({ id }) => id);
    // The id of an item of an earlier release is its name, "@" and its czxid. The name alone is accepted too.
    const known = new Set(there.flatMap((id) => [id, id.replace(/@.*/, "")]));
    const missing = named.find((id) => !known.has(id));
    if (missing !== undefined) {
      throw new CommandError(`no item ${safeLine(missing)} has failed in ${safeLine(path)}`, ExitStatus.noNode);
    }
    const items: string[] = [];
    const { unlessMissing } = await import("@quorate/core/recipe");
    for (const id of all === true ? there : new Set(named)) {
      const doing = written(deed(failed, id, { signal }), `whether ${safeLine(id)} was ${done}`);
      // Another process may have been faster.
      if ((await unlessMissing(doing.then(() => true))) === true) items.push(id);
    }
    out.result({ path, items }, () => out.line(`${items.length} ${items.length === 1 ? "item" : "items"} ${done}`));
    if (items.length === 0) await noteIfMissing(run, path);
  });
}
