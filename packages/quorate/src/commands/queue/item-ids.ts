import type { Client } from "@quorate/core";
import { hex, joinPath } from "@quorate/core/internal";
import type { CallOptions } from "@quorate/core/recipe";
import { jobIdIn } from "@quorate/inspector/parts";
import { CommandError, ExitStatus, UsageError } from "../../cli/exit-status.ts";
import { safeLine } from "../../cli/safe-text.ts";
import { inBatches } from "../../cli/subtree.ts";

export interface ItemIds {
  readonly id: string;
  readonly name: string;
  readonly jobId: string;
}

/** The ids of the items in a directory of a queue, in order. Reads no payloads: thousands may not fit in memory. */
export async function readItemIds(
  client: Client,
  directory: string,
  options: CallOptions,
): Promise<readonly ItemIds[]> {
  const { jobIdOf, parseItemName } = await import("@quorate/sync");
  const { ignoreNoNode } = await import("@quorate/core/recipe");
  const items = ((await ignoreNoNode(client.children(directory, options))) ?? [])
    .flatMap((name) => parseItemName(name) ?? [])
    .sort((a, b) => b.priority - a.priority || a.generation - b.generation || a.sequence - b.sequence);
  const ids = await inBatches(items, async (item) => {
    const { name, token } = item;
    if (token !== undefined) return { id: name, name, jobId: jobIdIn(token) ?? token };
    // The ids of an item of an earlier release depend on its stat.
    const stat = await client.exists(joinPath(directory, name), options);
    return stat && { id: `${name}@${hex(stat.czxid)}`, name, jobId: jobIdOf(item, stat) };
  });
  return ids.filter((one) => one !== undefined);
}

/**
 * Resolves item ids and job ids to the ids of dead letters, without duplicates.
 *
 * @throws UsageError if an id is ambiguous; CommandError if it does not name a dead letter
 */
export async function resolveIds(
  client: Client,
  queue: string,
  deadLetters: readonly ItemIds[],
  given: readonly string[],
  options: CallOptions,
): Promise<readonly string[]> {
  const ids = new Set<string>();
  for (const text of given) {
    const [first, ...others] = itemsNamed(text, deadLetters);
    if (first === undefined) throw new CommandError(await whyMissing(client, queue, text, options), ExitStatus.noNode);
    if (others.length > 0) {
      const all = [first, ...others].map(({ id }) => id).join(", ");
      throw new UsageError(`${safeLine(text)} is ambiguous; use one of these item ids: ${all}`);
    }
    ids.add(first.id);
  }
  return [...ids];
}

/** An item gets a new id whenever it moves, so the id in a log usually names the job under an earlier name. */
function itemsNamed(text: string, items: readonly ItemIds[]): readonly ItemIds[] {
  const exact = items.find(({ id, name }) => id === text || name === text);
  if (exact !== undefined) return [exact];
  const jobId = jobIdIn(text);
  // A move changes more than the sequence number, so such an id is mistyped.
  const isMistyped = (name: string): boolean => name.replace(/-+\d+$/, "") === text.replace(/-+\d+$/, "");
  return items.filter((item) => item.jobId === jobId && !isMistyped(item.name));
}

async function whyMissing(client: Client, queue: string, text: string, options: CallOptions): Promise<string> {
  const missing = `no dead-lettered item ${safeLine(text)} in ${safeLine(queue)}`;
  // These reads only improve the message.
  const [item] = itemsNamed(text, await readItemIds(client, joinPath(queue, "items"), options).catch(() => []));
  if (item !== undefined) {
    const claim = await client.exists(joinPath(queue, `claims/${item.name}`), options).catch(() => undefined);
    return `${missing}: job ${item.jobId} is not a dead letter, it is ${claim === undefined ? "in the queue" : "claimed"}`;
  }
  return text.includes("@0x") ? `${missing}; if an item of an earlier release has moved, use its job id` : missing;
}
