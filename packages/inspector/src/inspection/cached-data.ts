import { gunzipSync } from "node:zlib";
import type { CachedNode } from "@quorate/core";
import { barrierMarker, ignoreError, isRevokedHolder, nodeName, tokenOfProclamation } from "@quorate/core/internal";
import { cachedDeadLetterData } from "./layouts/dead-letters.ts";
import { shortenedEntry } from "./layouts/service.ts";
import { drainRecordStart, startsLikeDrainRecord } from "./layouts/vacant.ts";

/** A schedule with a history of up to 1,000 runs and their errors. */
const maxScheduleBytes = 512 * 1024;
/** A service entry, after decompression. */
const maxEntryBytes = 16 * 1024;
/** A participant's id, which is the data of an ephemeral znode. */
const maxIdBytes = 4 * 1024;
/** A leader's proclamation. Only its beginning is shown. */
const maxProclamationBytes = 1024;

/**
 * The part of a znode's data that the layouts need: up to 512 KB of a schedule, 16 KB of a service entry, 4 KB of other
 * ephemeral znodes, 1 KB of a proclamation, a revoked holder's id, and the state of counters, latches and barriers. For
 * all other znodes only names and stats are cached, so that a tree with gigabytes of data fits in memory.
 */
export function cachedData({ path, data, stat }: CachedNode): Uint8Array | null {
  const deadLetter = data === null ? undefined : cachedDeadLetterData(path, data);
  if (deadLetter !== undefined) return deadLetter;
  if (data === null || data.length > maxScheduleBytes) return null;
  if (startsLikeDrainRecord(data)) return Buffer.from(drainRecordStart);
  if (tokenOfProclamation(data) !== undefined) return data.slice(0, maxProclamationBytes);
  if (nodeName(path) === "state" && has(data, "settledUntil")) return data;
  if (nodeName(path) === "control" && has(data, '{"pauses":')) return data;
  if (isRevokedHolder(data)) return data.length <= 2 * maxIdBytes ? data : null;
  if (stat.ephemeralOwner === 0n && isSyncData(path, data)) return new Uint8Array(data);
  if (nodeName(path) === "members" && has(data, '{"count":')) return data;
  const text = unpacked(data);
  if (text === undefined) return null;
  if (text.length > maxEntryBytes)
    return has(text, "registrationTimeUTC") ? shortenedEntry({ path, data, stat }) : null;
  const isName = stat.ephemeralOwner !== 0n && text.length <= maxIdBytes;
  return isName || has(text, "registrationTimeUTC") ? text : null;
}

/** A number, a barrier's marker, a count-down's token, or the rounds of a double barrier. */
function isSyncData(path: string, data: Uint8Array): boolean {
  if (data.length === 4 || data.length === 8) return true;
  const start = Buffer.from(data.subarray(0, 40)).toString("latin1");
  if (start.startsWith('{"round":"')) return nodeName(path) === "ready";
  return start === barrierMarker || /^-?\d{1,19}$|^[\da-f-]{36}$|^\{"endings":\[\{"round":/.test(start);
}

function has(data: Uint8Array, text: string): boolean {
  return Buffer.from(data.buffer, data.byteOffset, data.length).includes(text);
}

/** Curator can gzip its data. Returns undefined if the data is too large or corrupt. */
function unpacked(data: Uint8Array): Uint8Array | undefined {
  if (data[0] !== 0x1f || data[1] !== 0x8b) return data;
  return ignoreError(() => gunzipSync(data, { maxOutputLength: maxEntryBytes }));
}
