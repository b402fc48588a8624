import type { Client } from "@quorate/core";
import { chrootOf, historyPathOf } from "@quorate/core/internal";
import type { CallOptions } from "@quorate/core/recipe";
import { formatsOfText } from "./detect-format.ts";

export type SpringEntry = "log-level" | "other" | undefined;

/**
 * Recognizes a single value without a history in a directory of a Spring context. Spring would bind a history there as
 * more entries of a map. The name's extension does not count, because a logger's name can end in `.properties`.
 */
export async function springEntryAt(
  client: Client,
  path: string,
  text: string,
  options: CallOptions,
): Promise<SpringEntry> {
  const [, key] = /\/config\/[^/]+(\/[^/]+\/.+)/.exec(`${chrootOf(client) ?? ""}${path}`) ?? [];
  if (key === undefined || text.trim().includes("\n") || formatsOfText(text).length > 0) return undefined;
  if ((await client.exists(historyPathOf(path), options)) !== undefined) return undefined;
  // Only Spring Boot's own property, for the root logger or a Java package.
  return /^\/logging[./]level\/(root$|ROOT$|(com|org|io|net)([./]|$))/.test(key) ? "log-level" : "other";
}
