import { utf8Text } from "@quorate/core/internal";
import { safeLine, safeText } from "./safe-text.ts";

/** Formats 16 bytes per line: the offset, hexadecimal, and printable ASCII. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const text = row.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hex.padEnd(47)}  ${text}`);
  }
  return lines.join("\n");
}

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
