/** Decodes UTF-8; undefined if the bytes are not valid. */
export function utf8Text(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** Formats a znode's data for JSON: as a string if it is valid UTF-8, otherwise as base64. */
export function jsonData(data: Uint8Array | null): { readonly data: string | null; readonly encoding?: "base64" } {
  if (data === null) return { data: null };
  const text = utf8Text(data);
  return text === undefined ? { data: Buffer.from(data).toString("base64"), encoding: "base64" } : { data: text };
}
