import { gunzipSync } from "node:zlib";
import type { CachedNode } from "@quorate/core";
import { nodeName } from "@quorate/core/internal";

/** A schedule with its history of up to 1,000 fires. */
const maxOfSchedule = 256 * 1024;
/** The entry of a service, unpacked. */
const maxOfEntry = 16 * 1024;
/** The name of a party, which is the data of an ephemeral znode. */
const maxOfName = 4 * 1024;
/** What a leader proclaims. Its beginning is shown. */
const maxOfProclamation = 1024;

/**
 * The data that the layouts need of a znode: up to 256 KB of a schedule, 16 KB of the entry of a service, 4 KB of other ephemeral znodes and 1 KB of a
 * proclamation. Of all others only names and stats are kept, so that a tree with gigabytes fits into memory.
 */
export function keptData({ path, data, stat }: CachedNode): Uint8Array | null {
  if (data === null || data.length > maxOfSchedule) return null;
  if (isProclamation(data)) return data.slice(0, maxOfProclamation);
  if (nodeName(path) === "state" && has(data, "settledUntil")) return data;
  const text = unpacked(data);
  if (text === undefined || text.length > maxOfEntry) return null;
  const isName = stat.ephemeralOwner !== 0n && text.length <= maxOfName;
  return isName || has(text, "registrationTimeUTC") ? text : null;
}

/** It begins with the token of its term: 16 digits and a line feed. */
function isProclamation(data: Uint8Array): boolean {
  return /^[\da-f]{16}\n/.test(Buffer.from(data.subarray(0, 17)).toString("latin1"));
}

function has(data: Uint8Array, text: string): boolean {
  return Buffer.from(data.buffer, data.byteOffset, data.length).includes(text);
}

/** Curator can compress the data. Undefined if it is too large, or damaged. */
function unpacked(data: Uint8Array): Uint8Array | undefined {
  if (data[0] !== 0x1f || data[1] !== 0x8b) return data;
  try {
    return gunzipSync(data, { maxOutputLength: maxOfEntry });
  } catch {
    return undefined;
  }
}
