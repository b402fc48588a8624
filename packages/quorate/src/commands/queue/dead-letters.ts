import type { Client } from "@quorate/core";
import type { FailedItems } from "@quorate/sync";
import type { Command } from "commander";
import { doingConnected, type Run, serverCommand, written } from "../../cli/command.ts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import { safeLine } from "../../cli/safe-text.ts";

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

export function retryFailed(): Command {
  const command = serverCommand(
    {
      name: "retry",
      arguments: [
        ["<path>", "the queue"],
        ["[item...]", "as queue list names them"],
      ],
      summary: "Put failed items back into the queue",
      details:
        "At the end of their priority, with no attempts counted. Status 3 if one is not there: then none is put back.",
      examples: [
        ["queue retry /queues/mail --all", "when what was wrong is mended"],
        ['queue retry /queues/mail "$ITEM"', "one of them"],
      ],
    },
    (own) => own.option("--all", "all that failed"),
  );
  return doingWithFailed(command, "put back", (failed, id, callOptions) => failed.retry(id, callOptions));
}

export function discardFailed(): Command {
  const command = serverCommand(
    {
      name: "discard",
      arguments: [
        ["<path>", "the queue"],
        ["[item...]", "as queue list names them"],
      ],
      summary: "Delete failed items for good",
      details: "Status 3 if one is not there: then none is deleted.",
      examples: [
        ['queue discard /queues/mail "$ITEM"', "one of them"],
        ["queue discard /queues/mail --all", "all of them"],
      ],
    },
    (own) => own.option("--all", "all that failed"),
  );
  return doingWithFailed(command, "deleted", (failed, id, callOptions) => failed.delete(id, callOptions));
}

/** A missing queue is an empty one, or its path was mistyped. */
export async function noteIfMissing(
  { client, out, signal }: Run & { readonly client: Client },
  path: string,
): Promise<void> {
  if ((await client.exists(path, { signal })) !== undefined) return;
  out.note(`there is no ${safeLine(path)}: the servers remove a queue that has been empty for a while`);
}
