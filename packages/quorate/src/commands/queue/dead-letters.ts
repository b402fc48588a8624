import { NoNodeError } from "@quorate/core";
import { hasUnknownOutcome, joinPath } from "@quorate/core/internal";
import type { CallOptions } from "@quorate/core/recipe";
import type { FailedItems } from "@quorate/sync";
import type { Command } from "commander";
import {
  awaitWrite,
  type Connected,
  optionalRead,
  serverCommand,
  setConnectedAction,
  withProgress,
} from "../../cli/command.ts";
import { confirm } from "../../cli/confirm.ts";
import { encodedPathHint } from "../../cli/encoded-path.ts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import { queuePart } from "../../cli/recipe-path.ts";
import type { Run } from "../../cli/run.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { readItemIds, resolveIds } from "./item-ids.ts";

interface Options {
  readonly all?: true;
  readonly yes?: true;
}

const concurrentDeletes = 100;
const maxListedIds = 5;

export function retryFailed(): Command {
  const command = serverCommand(
    {
      name: "retry",
      arguments: [
        ["<path>", "the queue"],
        ["[item...]", "job ids or item ids, as shown by 'queue list'"],
      ],
      summary: "Requeue dead-lettered items",
      details:
        "Each item goes to the back of its priority level, with its attempt count reset. If any item is missing, exits with status 3 and requeues nothing. With --all, an item is skipped if the queue has another item with its key; the others are requeued, and the status is 4. --json lists the ids in 'items' and 'skipped', and omits both if it cannot determine them after the retry.",
      examples: [
        ["queue retry /queues/mail --all", "retry everything after fixing the cause"],
        ['queue retry /queues/mail "$ITEM"', "retry one item"],
      ],
    },
    (own) => own.option("--all", "all dead-lettered items"),
  );
  return setConnectedAction<[string, string[]], Options>(command, async (run, [path, named], { all }) => {
    const { failed, ids } = await select(run, path, named, all);
    if (all === true) return retryAll(run, path, failed, ids);
    const items = await applyToEach(run, ids, "requeued", 1, (id) => failed.retry(id, { signal: run.signal }));
    return report(run, { path, count: items.length, items, skipped: [] }, "requeued");
  });
}

async function retryAll(
  run: Connected,
  path: string,
  failed: FailedItems<Uint8Array>,
  ids: readonly string[],
): Promise<void> {
  const { client, signal } = run;
  const compare = (): Promise<{ readonly items: string[]; readonly skipped: string[] } | undefined> =>
    optionalRead(run, async (options) => {
      // An item that fails again has a new id.
      const remaining = new Set((await readItemIds(client, joinPath(path, "failed"), options)).map(({ id }) => id));
      return { items: ids.filter((id) => !remaining.has(id)), skipped: ids.filter((id) => remaining.has(id)) };
    });
  const count = await awaitWrite(failed.retryAll({ signal }), "whether all items were requeued").catch(
    async (error: unknown) => {
      const moved = (await compare())?.items;
      if (moved === undefined) throw withProgress(run, error, "some items may have been requeued");
      throw moved.length === 0 ? error : withProgress(run, error, describeProgress(moved, ids, "requeued"));
    },
  );
  const lists = (await compare()) ?? (count === ids.length ? { items: ids, skipped: [] } : undefined);
  await report(run, { path, count, ...lists }, "requeued");
  const skipped = lists?.skipped.length ?? ids.length - count;
  if (skipped > 0) {
    const reason = "each stays dead-lettered while the queue has another item with its key";
    throw new CommandError(`${itemCount(skipped)} skipped: ${reason}`, ExitStatus.conflict, {
      cause: { code: "NODE_EXISTS" },
    });
  }
}

/**
 * Returns the ids for which `apply` succeeded. Skips items that another process has handled first.
 *
 * @param done the past participle, such as `requeued`
 * @param apply resolves with false, or rejects with NoNodeError, if the item is gone
 * @throws after all writes in flight have ended, an error that names the items that were handled
 */
async function applyToEach(
  run: Run,
  ids: readonly string[],
  done: string,
  concurrency: number,
  apply: (id: string) => Promise<boolean | void>,
): Promise<readonly string[]> {
  const applied: string[] = [];
  for (let start = 0; start < ids.length; start += concurrency) {
    const batch = ids.slice(start, start + concurrency);
    const results = await Promise.allSettled(batch.map(apply));
    applied.push(
      ...batch.filter((_, index) => results[index]?.status === "fulfilled" && results[index].value !== false),
    );
    const errors = results.map((result): unknown => (result.status === "rejected" ? result.reason : undefined));
    const unknown = batch.filter((_, index) => hasUnknownOutcome(errors[index]));
    const cause =
      errors.find(hasUnknownOutcome) ?? errors.find((one) => one !== undefined && !(one instanceof NoNodeError));
    if (cause === undefined) continue;
    await awaitWrite(
      Promise.reject(cause),
      `whether ${listIds(unknown)} ${unknown.length === 1 ? "was" : "were"} ${done}`,
    ).catch((error: unknown) => {
      throw applied.length === 0 ? error : withProgress(run, error, describeProgress(applied, ids, done));
    });
  }
  return applied;
}

function describeProgress(applied: readonly string[], all: readonly string[], done: string): string {
  return `${applied.length} of ${itemCount(all.length)} ${done} (${listIds(applied)})`;
}

function listIds(ids: readonly string[]): string {
  const more = ids.length > maxListedIds ? ` and ${ids.length - maxListedIds} more` : "";
  return ids.slice(0, maxListedIds).join(", ") + more;
}

export function discardFailed(): Command {
  const command = serverCommand(
    {
      name: "discard",
      arguments: [
        ["<path>", "the queue"],
        ["[item...]", "job ids or item ids, as shown by 'queue list'"],
      ],
      summary: "Permanently delete dead-lettered items",
      details:
        "On a terminal, --all asks for confirmation, and keeps the items that fail after the question. If any item is missing, exits with status 3 and deletes nothing.",
      examples: [
        ['queue discard /queues/mail "$ITEM"', "delete one item"],
        ["queue discard /queues/mail --all", "delete all of them"],
      ],
    },
    (own) => own.option("--all", "all dead-lettered items").option("-y, --yes", "do not ask for confirmation"),
  );
  return setConnectedAction<[string, string[]], Options>(command, async (run, [path, named], { all, yes }) => {
    const { out, signal } = run;
    const { failed, ids: shown } = await select(run, path, named, all);
    // A script cannot respond to a question, so it needs no --yes.
    const mustAsk = all === true && yes !== true && shown.length > 0 && process.stdin.isTTY;
    const question = `Permanently delete ${itemCount(shown.length)} from the dead letters of ${safeLine(path)}?`;
    if (mustAsk && !(await confirm(run, question))) {
      out.note("nothing was deleted");
      return ExitStatus.no;
    }
    const remaining = new Set(mustAsk ? (await select(run, path, named, all)).ids : shown);
    const ids = shown.filter((id) => remaining.has(id));
    if (ids.length < shown.length) {
      out.warn(`another client requeued or deleted ${itemCount(shown.length - ids.length)} after the question`);
    }
    // deleteAll() would also delete the items that have failed since the question.
    const items = await applyToEach(run, ids, "deleted", concurrentDeletes, (id) => failed.delete(id, { signal }));
    return report(run, { path, count: items.length, items }, "deleted");
  });
}

/**
 * Resolves the arguments to the ids of dead letters. @throws UsageError; CommandError if the queue or an item is
 * missing
 */
async function select(
  run: Connected,
  path: string,
  named: readonly string[],
  all: true | undefined,
): Promise<{ readonly failed: FailedItems<Uint8Array>; readonly ids: readonly string[] }> {
  if ((named.length === 0) !== (all === true)) throw new UsageError("specify either item ids or --all");
  const { Queue } = await import("@quorate/sync");
  const { failed } = new Queue<Uint8Array>(run.client, path, { codec: "bytes" });
  const { client, signal } = run;
  await client.sync(path, { signal, quorum: true });
  const deadLetters = await readItemIds(client, joinPath(path, "failed"), { signal });
  if (deadLetters.length === 0) await checkIsQueue(run, path);
  const ids =
    all === true ? deadLetters.map(({ id }) => id) : await resolveIds(client, path, deadLetters, named, { signal });
  return { failed, ids };
}

/** A missing or empty znode passes, because that is all that remains of an empty queue. @throws CommandError */
async function checkIsQueue({ client, signal }: Connected, path: string): Promise<void> {
  const { ignoreNoNode } = await import("@quorate/core/recipe");
  const [stat, names = []] = await Promise.all([
    client.exists(path, { signal }),
    ignoreNoNode(client.children(path, { signal })),
  ]);
  const isEmpty = names.length === 0 && (stat?.dataLength ?? 0) === 0;
  if (isEmpty || names.some((name) => queuePart.test(name))) return;
  throw new CommandError(`${safeLine(path)} is not a queue`, ExitStatus.noNode);
}

interface Outcome {
  readonly path: string;
  readonly count: number;
  /** Undefined if the dead letters could not be listed afterwards. */
  readonly items?: readonly string[];
  /** The items whose keys are taken. */
  readonly skipped?: readonly string[];
}

/** @param done the past participle, such as `requeued` */
async function report(run: Connected, outcome: Outcome, done: string): Promise<void> {
  run.out.applied(outcome, () => run.out.line(`${itemCount(outcome.count)} ${done}`));
  if (outcome.count === 0) await optionalRead(run, (options) => noteIfMissing(run, outcome.path, options));
}

function itemCount(count: number): string {
  return `${count} ${count === 1 ? "item" : "items"}`;
}

/** Prints a note if the queue does not exist: it is either empty, or the path is mistyped. */
async function noteIfMissing({ client, out, signal }: Connected, path: string, options: CallOptions): Promise<void> {
  if ((await client.exists(path, options)) !== undefined) return;
  const hint = await encodedPathHint({ client, signal }, path);
  out.note(`${safeLine(path)} does not exist; the server deletes a queue that has been empty for a while${hint}`);
}
