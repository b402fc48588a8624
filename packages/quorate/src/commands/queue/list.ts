import { hex, joinPath, jsonData } from "@quorate/core/internal";
import type { FailedItem, ListedItem, SeenItem } from "@quorate/sync";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../../cli/command.ts";
import { previewData } from "../../cli/data-text.ts";
import { noneFound, reportIncomplete } from "../../cli/incomplete.ts";
import { parseCount } from "../../cli/option-values.ts";
import { readablePart } from "../../cli/readable-part.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { formatDuration, isoTime, wallClockMs } from "../../cli/time.ts";
import { existsJson, noteIdlePath } from "../listings/idle-path.ts";

interface Options {
  readonly limit: number;
}

export function listQueue(): Command {
  const command = serverCommand(
    {
      name: "list",
      arguments: [["<path>", "a queue, or an ancestor of queues"]],
      summary: "List ready, claimed and dead-lettered items",
      details:
        "Does not change the queue. Lists claimed items first, then the others in delivery order, then the dead-lettered items with their reasons. Long data is shortened; --json prints all of it. A missing path has no items and is not an error, because the servers delete idle queues. For a missing path, --json prints exists: false. Exits with status 5 if a znode is unreadable.",
      examples: [
        ["queue list /queues/mail", "counts, and the first items"],
        ["queue list /queues", "one row per queue"],
        ["queue list /queues/mail --json | jq .stats.ready", "queue depth, for monitoring"],
      ],
    },
    (own) =>
      own.option(
        "-n, --limit <number>",
        "maximum number of queued items to list, and of dead-lettered items",
        parseCount,
        20,
      ),
  );
  return setConnectedAction<[string], Options>(command, async (run, [path], { limit }) => {
    const { client, out, signal } = run;
    const { listQueues } = await import("../listings/queues.ts");
    const listed = await listQueues(run, path);
    if (listed !== false) return listed;
    const { Queue } = await import("@quorate/sync");
    const unreadable = new Set<string>();
    const queue = new Queue<Uint8Array>(readablePart(client, unreadable), path, { codec: "bytes" });
    await client.sync(path, { signal });
    const stats = await queue.stats({ signal });
    const [items, failed] =
      limit === 0 ? [[], []] : [await queue.list({ limit, signal }), await queue.failed.list({ limit, signal })];
    const { ready, delayed, claimed, failed: deadLettered } = stats;
    const idle = ready + delayed + claimed + deadLettered === 0 ? await noteIdlePath(run, path, "queues") : undefined;
    const incomplete = reportIncomplete(out, { unreadable: [...unreadable] });
    const claims = joinPath(path, "claims");
    // If `claims` is unreadable, `stats` counts the claimed items as ready. The JSON omits a holder that is not known.
    const areClaimsKnown = !unreadable.has(claims);
    // The id of an earlier release's item is its name with a suffix.
    const isHolderKnown = ({ id }: SeenItem<Uint8Array>): boolean =>
      areClaimsKnown && !unreadable.has(joinPath(claims, id.replace(/@.*/, "")));
    // A missing path is not an error, because monitoring would fail whenever the servers delete a drained queue.
    if (out.isJson) {
      const queued = items.map((item) => listedJson(item, isHolderKnown(item)));
      out.result({ path, ...existsJson(idle), stats, items: queued, failed: failed.map(failedJson) }, () => {});
      return incomplete;
    }
    if (idle !== undefined) return out.line(`no items at or below ${safeLine(path)}`);
    const totals = areClaimsKnown
      ? `${ready} ready, ${delayed} delayed, ${claimed} claimed`
      : `${ready + delayed} queued`;
    out.line(noneFound(`${totals}, ${deadLettered} failed`, incomplete));
    const withoutHolder = areClaimsKnown ? "claimed" : "unknown";
    const rows = [
      ...items.map((item) => row(isHolderKnown(item) ? stateOf(item) : withoutHolder, item)),
      ...failed.map((item) => failedRow(item, incomplete === undefined)),
    ];
    const head = ["STATE", "ATTEMPTS", "ITEM", "JOB", "DATA", ...(failed.length > 0 ? ["REASON"] : [])];
    if (rows.length > 0) await out.table(head, rows);
    if (limit > 0 && deadLettered > limit) out.note(`${deadLettered - limit} more failed; raise --limit to list them`);
    return incomplete;
  });
}

function row(state: string, { attempts, id, jobId, data }: SeenItem<Uint8Array>, dataLength = 40): string[] {
  return [state, String(attempts), safeLine(id), jobId, previewData(data, dataLength)];
}

function failedRow(item: FailedItem<Uint8Array>, isComplete: boolean): string[] {
  // The reason may be in an unreadable znode.
  if (item.reason === undefined && !isComplete) return [...row("failed", item, 80), ""];
  // The queue limits a reason to this length, but any client can write the record.
  return [...row("failed", item, 80), previewData(item.reason === undefined ? null : Buffer.from(item.reason), 1_024)];
}

function stateOf({ holder, dueMs }: ListedItem<Uint8Array>): string {
  const now = wallClockMs();
  if (holder !== undefined) {
    const who = safeLine(holder.id ?? `session ${hex(holder.sessionId)}`);
    return `claimed by ${who}, ${formatDuration(Math.max(0, now - holder.since))}`;
  }
  return dueMs === undefined || dueMs <= now ? "ready" : `in ${formatDuration(dueMs - now)}`;
}

function itemToJson({ id, jobId, key, priority, attempts, data }: SeenItem<Uint8Array>): object {
  return { id, jobId, key, priority, attempts, ...jsonData(data) };
}

function failedJson(item: FailedItem<Uint8Array>): object {
  return { ...itemToJson(item), reason: item.reason };
}

function listedJson(item: ListedItem<Uint8Array>, isHolderKnown: boolean): object {
  const { dueMs, holder } = item;
  return {
    ...itemToJson(item),
    ...(dueMs === undefined ? {} : { due: isoTime(dueMs) }),
    ...(isHolderKnown && {
      holder:
        holder === undefined ? null : { id: holder.id, session: hex(holder.sessionId), since: isoTime(holder.since) },
    }),
  };
}
