import { type Client, NodeExistsError } from "@quorate/core";
import type { FailedItems } from "@quorate/sync";
import type { Command } from "commander";
import { awaitWrite, serverCommand, setConnectedAction } from "../../cli/command.ts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import type { Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";

interface Options {
  readonly all?: true;
}

type Operation = (
  failed: FailedItems<Uint8Array>,
  id: string,
  options: { readonly signal: AbortSignal },
) => Promise<void>;

/**
 * Sets an action that applies an operation to each named dead-lettered item. If any item is missing, nothing is
 * changed.
 *
 * @param done the past participle for messages, such as `requeued`
 */
function setDeadLetterAction(command: Command, done: string, operation: Operation): Command {
  return setConnectedAction<[string, string[]], Options>(command, async (run, [path, named], { all }) => {
    if ((named.length === 0) !== (all === true)) throw new UsageError("specify either item ids or --all");
    const { client, out, signal } = run;
    const { Queue } = await import("@quorate/sync");
    const { failed } = new Queue<Uint8Array>(client, path, { codec: "bytes" });
    await client.sync(path, { signal });
    const ids = (await failed.list({ limit: Number.POSITIVE_INFINITY, signal })).map(({ id }) => id);
    // In earlier releases, an item's id is its name, "@" and its czxid. The name alone is also accepted.
    const known = new Set(ids.flatMap((id) => [id, id.replace(/@.*/, "")]));
    const missing = named.find((id) => !known.has(id));
    if (missing !== undefined) {
      throw new CommandError(`no dead-lettered item ${safeLine(missing)} in ${safeLine(path)}`, ExitStatus.noNode);
    }
    const items: string[] = [];
    const { ignoreNoNode } = await import("@quorate/core/recipe");
    for (const id of all === true ? ids : new Set(named)) {
      const pending = awaitWrite(operation(failed, id, { signal }), `whether ${safeLine(id)} was ${done}`);
      try {
        // Another process may have handled the item first.
        if ((await ignoreNoNode(pending.then(() => true))) === true) items.push(id);
      } catch (error) {
        if (all !== true || !(error instanceof NodeExistsError)) throw error;
        out.warn(`item ${safeLine(id)} stays dead-lettered: the queue has another item with its key`);
      }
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
        ["[item...]", "item ids, as shown by 'queue list'"],
      ],
      summary: "Requeue dead-lettered items",
      details:
        "Each item goes to the back of its priority level, with its attempt count reset. If any item is missing, exits with status 3 and requeues nothing.",
      examples: [
        ["queue retry /queues/mail --all", "retry everything after fixing the cause"],
        ['queue retry /queues/mail "$ITEM"', "retry one item"],
      ],
    },
    (own) => own.option("--all", "all dead-lettered items"),
  );
  return setDeadLetterAction(command, "requeued", (failed, id, options) => failed.retry(id, options));
}

export function discardFailed(): Command {
  const command = serverCommand(
    {
      name: "discard",
      arguments: [
        ["<path>", "the queue"],
        ["[item...]", "item ids, as shown by 'queue list'"],
      ],
      summary: "Permanently delete dead-lettered items",
      details: "If any item is missing, exits with status 3 and deletes nothing.",
      examples: [
        ['queue discard /queues/mail "$ITEM"', "delete one item"],
        ["queue discard /queues/mail --all", "delete all of them"],
      ],
    },
    (own) => own.option("--all", "all dead-lettered items"),
  );
  return setDeadLetterAction(command, "deleted", (failed, id, options) => failed.delete(id, options));
}

/** Prints a note if the queue does not exist: it is either empty, or the path is mistyped. */
export async function noteIfMissing(
  { client, out, signal }: Run & { readonly client: Client },
  path: string,
): Promise<void> {
  if ((await client.exists(path, { signal })) !== undefined) return;
  out.note(`${safeLine(path)} does not exist; the server deletes a queue that has been empty for a while`);
}
