import { parseJson } from "@quorate/core/internal";

/** Undefined if the data is not JSON. */
export function tryParseJson(data: Uint8Array | string | null): unknown {
  try {
    return parseJson(typeof data === "string" ? data : Buffer.from(data ?? []).toString());
  } catch {
    return undefined;
  }
}
