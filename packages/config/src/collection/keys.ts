import { znodePath } from "@quorate/core";

/** The inverse of `znodePath`. Undefined for a name that it never builds, so that no two names have the same key. */
export function keyOf(name: string): string | undefined {
  try {
    const key = name === "%" ? "" : decodeName(name);
    return znodePath`${key}` === name ? key : undefined;
  } catch {
    return undefined;
  }
}

/** @throws URIError if an escape is malformed */
function decodeName(name: string): string {
  // `znodePath` writes a lone surrogate as `%uD800`, which decodeURIComponent() rejects.
  const withSurrogates = name.replace(/%u([0-9A-F]{4})/g, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return decodeURIComponent(withSurrogates);
}
