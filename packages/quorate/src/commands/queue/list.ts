import { hex } from "@quorate/core/internal";
import type { ListedItem, SeenItem } from "@quorate/sync";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../../cli/command.ts";
import { parseCount } from "../../cli/option-values.ts";
import { jsonData, previewData, safeLine } from "../../cli/safe-text.ts";
import { formatDuration, isoTime, wallClockMs } from "../../cli/time.ts";
import { noteIfMissing } from "./dead-letters.ts";

interface Options {
  readonly limit: number;
}

export function listQueue(): Command {
  const command = serverCommand(
    {
      name: "list",
      arguments: [["<path>", "the queue"]],
      summary: "List ready, claimed and dead-lettered items",
      details: "Does not change the queue. Lists claimed items first, then the others in delivery order.",
      examples: [
        ["queue list /queues/mail", "counts, and the first items"],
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
    const { Queue } = await import("@quorate/sync");
    const queue = new Queue<Uint8Array>(client, path, { codec: "bytes" });
    await client.sync(path, { signal });
    const stats = await queue.stats({ signal });
    const [items, failed] =
      limit === 0 ? [[], []] : [await queue.list({ limit, signal }), await queue.failed.list({ limit, signal })];
    if (out.isJson) {
      return out.result({ path, stats, items: items.map(listedJson), failed: failed.map(seenJson) }, () => {});
    }
    const { ready, delayed, claimed, failed: deadLettered } = stats;
    out.line(`${ready} ready, ${delayed} delayed, ${claimed} claimed, ${deadLettered} failed`);
    const rows = [...items.map((item) => row(stateOf(item), item)), ...failed.map((item) => row("failed", item))];
    if (rows.length > 0) await out.table(["STATE", "ATTEMPTS", "ITEM", "DATA"], rows);
    else await noteIfMissing(run, path);
  });
}

function row(state: string, { attempts, id, data }: SeenItem<Uint8Array>): string[] {
  return [state, String(attempts), safeLine(id), previewData(data, 40)];
}

function stateOf({ holder, dueMs }: ListedItem<Uint8Array>): string {
  const now = wallClockMs();
  if (holder !== undefined) {
    const who = safeLine(holder.id ?? `session ${hex(holder.sessionId)}`);
    return `claimed by ${who}, ${formatDuration(Math.max(0, now - holder.since))}`;
  }
  return dueMs === undefined || dueMs <= now ? "ready" : `in ${formatDuration(dueMs - now)}`;
}

function seenJson({ id, priority, attempts, data }: SeenItem<Uint8Array>): object {
  return { id, priority, attempts, ...jsonData(data) };
}

function listedJson(item: ListedItem<Uint8Array>): object {
  const { dueMs, holder } = item;
  return {
    ...seenJson(item),
    ...(dueMs === undefined ? {} : { due: isoTime(dueMs) }),
    holder:
      holder === undefined ? null : { id: holder.id, session: hex(holder.sessionId), since: isoTime(holder.since) },
  };
}
