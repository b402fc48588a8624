import { hexDump, utf8Text } from "@quorate/core/internal";
import { safeLine, safeText } from "./safe-text.ts";

/** Formats a znode's data for a terminal. */
export function formatData(data: Uint8Array): string {
  const text = utf8Text(data);
  return text === undefined ? hexDump(data) : safeText(text);
}

/** Formats a short preview of a znode's data. */
export function previewData(data: Uint8Array | null, limit = 60): string {
  if (data === null) return "(none)";
  const text = utf8Text(data);
  if (text === undefined) return `(${data.length} bytes)`;
  const characters = Array.from(text);
  return safeLine(characters.length <= limit ? text : `${characters.slice(0, limit).join("")}...`);
}
