import type { CachedNode } from "@quorate/core";
import { fieldsOf, hex, joinPath, nodeName, parentPath, tryParseJson } from "@quorate/core/internal";
import { type ItemName, jobIdOf, parseItemName } from "@quorate/sync";
import { deadLetterContains, searchedPayloadBytes, textOf } from "../../filter-text.ts";
import type { FailedItem, FailedPage, QueueItem } from "../../view.ts";
import type { ZnodeTree } from "./layout.ts";

/** The maximum number of failed items in an update or a page, newest first. */
const maxListed = 100;
const shownPayloadBytes = 256;
const maxBinaryBytes = 32;
/** The limit of the queue. */
const maxReasonLength = 1_024;
/** A reason and a key of the maximum length, if JSON escapes each character. */
const maxRecordBytes = 32 * 1024;

export interface DeadLetter {
  /** As `queue.failed` accepts it. */
  readonly id: string;
  readonly name: ItemName;
  readonly znode: CachedNode;
}

/** Whether the znode is a dead letter's record, which holds its reason. */
export function isRecord(path: string): boolean {
  return /\/details\/[\da-z]{17,19}x$/.test(path);
}

/** The start of a dead letter's payload, or the reason in a record. Undefined for all other znodes. */
export function cachedDeadLetterData(path: string, data: Uint8Array): Uint8Array | undefined {
  if (isRecord(path)) return new TextEncoder().encode(reasonIn(data).slice(0, maxReasonLength));
  if (!path.includes("/failed/q") || nodeName(parentPath(path)) !== "failed") return undefined;
  // A copy, because a view would retain the whole payload.
  return parseItemName(path) && new Uint8Array(data.subarray(0, searchedPayloadBytes));
}

function reasonIn(record: Uint8Array): string {
  if (record.length > maxRecordBytes) return "";
  const { reason } = fieldsOf(tryParseJson(record));
  return typeof reason === "string" ? reason : "";
}

/** The dead letters of the queue at this path, newest first. */
export function deadLettersIn(queue: string, tree: ZnodeTree): readonly DeadLetter[] {
  const directory = joinPath(queue, "failed");
  return tree
    .children(directory)
    .flatMap((child) => {
      const [name, znode] = [parseItemName(child), tree.get(joinPath(directory, child))];
      if (name === undefined || znode === undefined) return [];
      // A name without a token can repeat, so the id includes the czxid.
      const isAmbiguous = name.token === undefined && znode.unreadable !== true;
      return { id: isAmbiguous ? `${child}@${hex(znode.stat.czxid)}` : child, name, znode };
    })
    .sort((a, b) => Number(b.znode.stat.czxid - a.znode.stat.czxid));
}

export function describeDeadLetters(
  queue: string,
  tree: ZnodeTree,
): Pick<QueueItem, "failed" | "failedCount" | "failedUpTo"> {
  const all = deadLettersIn(queue, tree);
  const failed = all.slice(0, maxListed).map((letter) => describeDeadLetter(queue, tree, letter));
  const [newest] = all;
  return { failed, failedCount: all.length, ...(newest && { failedUpTo: String(newest.znode.stat.czxid) }) };
}

/**
 * The dead letters that contain `text`, ignoring case, in pages of 100. All of them match if the queue's path does. An
 * index after the last page selects that page.
 */
export function deadLetterPage(queue: string, tree: ZnodeTree, text: string, index: number): FailedPage {
  const all = deadLettersIn(queue, tree);
  const wanted = text.toLowerCase();
  const { found, unsearched } = textOf(queue).includes(wanted)
    ? { found: all, unsearched: 0 }
    : searchIn(all, wanted, queue, tree);
  const lastIndex = Math.max(0, Math.ceil(found.length / maxListed) - 1);
  const shownIndex = Math.min(index, lastIndex);
  const start = shownIndex * maxListed;
  const failed = found.slice(start, start + maxListed).map((letter) => describeDeadLetter(queue, tree, letter));
  return { failed, index: shownIndex, newer: start, count: found.length, unsearched };
}

function searchIn(
  letters: readonly DeadLetter[],
  wanted: string,
  queue: string,
  tree: ZnodeTree,
): { readonly found: readonly DeadLetter[]; readonly unsearched: number } {
  const found: DeadLetter[] = [];
  let unsearched = 0;
  for (const letter of letters) {
    const shown = describeDeadLetter(queue, tree, letter);
    // A binary payload can contain strings too.
    const cached = Buffer.from(letter.znode.data ?? []).toString();
    if (deadLetterContains(shown, wanted) || textOf(cached).includes(wanted)) found.push(letter);
    else if (!isFullySearched(shown)) unsearched++;
  }
  return { found, unsearched };
}

function isFullySearched({ payload, bytes }: FailedItem): boolean {
  return payload !== undefined && payload.binary !== true && bytes <= searchedPayloadBytes;
}

function describeDeadLetter(queue: string, tree: ZnodeTree, { id, name, znode }: DeadLetter): FailedItem {
  const reason = name.token === undefined ? undefined : tree.get(joinPath(queue, `details/${name.token}`))?.data;
  return {
    item: id,
    ...describeJob(name, znode),
    attempts: name.attempts,
    sinceMs: Number(znode.stat.ctime),
    path: znode.path,
    bytes: znode.stat.dataLength,
    ...(reason?.length ? { reason: Buffer.from(reason).toString() } : {}),
    ...(znode.unreadable !== true && { payload: payloadOf(znode) }),
  };
}

/** The job id of a name without a token depends on the stat, which is unknown without read permission. */
export function describeJob(name: ItemName, znode: CachedNode | undefined): { readonly jobId?: string } {
  const hasJobId = znode !== undefined && (name.token !== undefined || znode.unreadable !== true);
  return hasJobId ? { jobId: jobIdOf(name, znode.stat) } : {};
}

function payloadOf({ data, stat }: CachedNode): NonNullable<FailedItem["payload"]> {
  const start = data?.subarray(0, shownPayloadBytes) ?? new Uint8Array();
  const isTruncated = start.length < stat.dataLength;
  try {
    // In a stream, a character that the truncation has split is not an error.
    const text = new TextDecoder("utf-8", { fatal: true }).decode(start, { stream: isTruncated });
    return { text, ...(isTruncated && { truncated: true }) };
  } catch {
    const bytes = [...start.subarray(0, maxBinaryBytes)].map((byte) => byte.toString(16).padStart(2, "0"));
    return { text: bytes.join(" "), binary: true, ...(bytes.length < stat.dataLength && { truncated: true }) };
  }
}
