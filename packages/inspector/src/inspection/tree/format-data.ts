import { constants, createGunzip } from "node:zlib";
import { hexDump, utf8 } from "@quorate/core/internal";
import type { ZnodeView } from "../../view.ts";

export type FormattedData = Pick<ZnodeView, "type" | "gzip" | "text" | "truncated">;

/** The maximum number of bytes to show as text, after decompression. */
const maxText = 1024 * 1024;
/** The maximum number of bytes to show as a hex dump. */
const maxDump = 4 * 1024;

/** Formats data for display. The type is guessed from the content, because ZooKeeper does not store one. */
export async function formatData(data: Uint8Array | null): Promise<FormattedData> {
  if (data === null || data.length === 0) return { type: "none", text: "" };
  if (data[0] !== 0x1f || data[1] !== 0x8b) return contentOf(data, data.length > maxText);
  const unpacked = await decompressStart(data);
  if (unpacked === undefined) return contentOf(data, false);
  return { gzip: true, ...contentOf(unpacked.subarray(0, maxText), unpacked.length > maxText) };
}

function contentOf(whole: Uint8Array, isTruncated: boolean): FormattedData {
  const data = whole.subarray(0, maxText);
  const text = readable(data, isTruncated);
  if (text !== undefined) {
    const type = isJson(text) ? (/^\s*-?\d+\s*$/.test(text) ? "number" : "json") : "text";
    return { type, text, ...(isTruncated && { truncated: true }) };
  }
  const number = numberIn(whole);
  if (number !== undefined) return { type: "number", text: String(number) };
  return {
    type: "bytes",
    text: hexDump(data.subarray(0, maxDump)),
    ...(whole.length > maxDump && { truncated: true }),
  };
}

/** Decodes the data as text, or returns undefined if it is binary. Truncation may have split the last character. */
function readable(data: Uint8Array, isTruncated: boolean): string | undefined {
  for (const spare of isTruncated ? [0, 1, 2, 3] : [0]) {
    try {
      const text = utf8(data.subarray(0, data.length - spare));
      return /[\0-\x08\x0e-\x1f]/.test(text) ? undefined : text;
    } catch {
      // It may end in the middle of a character.
    }
  }
  return undefined;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Curator's and Quorate's counters and shared limits are big-endian. */
function numberIn({ buffer, byteOffset, length }: Uint8Array): number | bigint | undefined {
  const view = new DataView(buffer, byteOffset, length);
  if (length === 4) return view.getInt32(0);
  return length === 8 ? view.getBigInt64(0) : undefined;
}

/**
 * Decompresses only slightly more than can be shown, because a few bytes can expand to gigabytes. Returns undefined if
 * nothing can be decompressed.
 */
async function decompressStart(data: Uint8Array): Promise<Uint8Array | undefined> {
  const gunzip = createGunzip({ finishFlush: constants.Z_SYNC_FLUSH });
  const chunks: Uint8Array[] = [];
  let length = 0;
  gunzip.end(data);
  try {
    for await (const chunk of gunzip as AsyncIterable<Uint8Array>) {
      chunks.push(chunk);
      length += chunk.length;
      if (length > maxText) break;
    }
  } catch {
    // Show whatever was decompressed before the corrupt part.
  }
  return length === 0 ? undefined : Buffer.concat(chunks);
}
